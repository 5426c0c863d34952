# ruby-redis. Arguments and output: ../library_writers.py.
require "redis"

$stdout.sync = true
library, name, host, *ports = ARGV
client = Redis.new(url: "redis://#{name}", role: :master, sentinels: ports.map { |port| { host: host, port: port.to_i } })
(0..).each do |number|
  begin
    client.rpush(library, number)
    puts "ok #{number} #{Time.now.to_f}"
  rescue Redis::BaseError, SystemCallError => e
    puts "error #{number} #{Time.now.to_f} #{e.inspect}"
  end
  sleep 0.01
end
