<?php
// predis and phpredis. Arguments and output: ../library_writers.py.
[, $library, $name, $host] = $argv;
$ports = array_slice($argv, 4);

function predis($name, $host, $ports) {
    require_once 'Predis/Autoloader.php';
    Predis\Autoloader::register();
    $sentinels = array_map(fn($port) => "tcp://$host:$port", $ports);
    return new Predis\Client($sentinels, ['replication' => 'sentinel', 'service' => $name]);
}

// This library asks one sentinel; the rest is up to its user.
function phpredis($name, $host, $ports) {
    foreach ($ports as $port) {
        try {
            $address = (new RedisSentinel($host, (int)$port))->getMasterAddrByName($name);
        } catch (RedisException) {
            continue;
        }
        if (!$address) continue;
        $client = new Redis();
        $client->connect($address[0], (int)$address[1]);
        return $client;
    }
    throw new RedisException('no sentinel names a primary');
}

for ($number = 0; ; $number++) {
    try {
        $client ??= $library($name, $host, $ports);
        if (!$client->rpush($library, $number)) throw new RedisException('RPUSH failed');
        printf("ok %d %f\n", $number, microtime(true));
    } catch (RedisException | Predis\PredisException $error) {
        printf("error %d %f %s\n", $number, microtime(true), $error->getMessage());
        if ($library == 'phpredis') $client = null;
    }
    usleep(10000);
}
