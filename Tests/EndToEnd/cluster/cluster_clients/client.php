<?php
// Usage: php client.php PORT PREFIX. Prints what it read back, as JSON.
[, $port, $prefix] = $argv;
$cluster = new RedisCluster(null, ["127.0.0.1:$port"], 20, 20);
$keys = array_map(fn($n) => "$prefix:$n", range(0, 99));
foreach ($keys as $n => $key) {
    $cluster->set($key, "value $n", ['ex' => 600]);
}
$tag = '{' . $prefix . '}';
echo json_encode([
    'values' => $cluster->mget($keys),
    'transaction' => $cluster->multi()->incr("$tag:a")->incrBy("$tag:b", 2)->exec(),
]);
