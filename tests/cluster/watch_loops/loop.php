<?php
// phpredis. Arguments and output: ../test_watch_libraries.py.
[, $host, $port, $key] = $argv;
echo 'version ', phpversion('redis'), "\n";

while (!file_exists('stop')) {
    try {
        $client ??= new RedisCluster(null, ["$host:$port"], 30, 30);
        $client->watch($key);
        $value = $client->get($key);
        if ($value === false) throw new RedisClusterException('GET: ' . $client->getLastError());
        $replies = $client->multi()->set($key, $value + 1)->exec();
        echo $replies === [true] ? "ok\n" : "failed\n";
    } catch (RedisClusterException $error) {
        echo 'error ', $error->getMessage(), "\n";
        $client = null; // It may be stuck in its transaction, as it is with a native cluster.
    }
}
