<?php
// Shopping carts with phpredis: hashes, transactions, and a script whose text is sent again after NOSCRIPT.
require __DIR__ . "/common.php";

const COUNT = "return redis.call('INCR', KEYS[1])";
if ($isCluster) {
    $redis = new RedisCluster(null, ["127.0.0.1:$port"], 60, 60);
} else {
    $redis = new Redis();
    $redis->connect("127.0.0.1", $port, 60);
}

function shop($redis): void
{
    $items = $visits = 0;
    foreach (range(1, 30) as $user) {
        $visits += $redis->evalSha(sha1(COUNT), ["phpredis:visits:$user"], 1) ?: $redis->eval(COUNT, ["phpredis:visits:$user"], 1);
        $items += $redis->multi()->hIncrBy("phpredis:cart:$user", "items", 2)->expire("phpredis:cart:$user", 3600)->exec()[0];
    }
    report($items, $visits, array_sum($redis->mget(array_map(fn($user) => "phpredis:visits:$user", range(1, 30)))));
}

shop($redis);
waitForFailover();
shop($redis);
