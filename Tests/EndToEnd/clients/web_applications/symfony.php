<?php
// Two Symfony Cache pools that share a database: clearing one leaves the other.
require __DIR__ . "/common.php";
require "Symfony/Component/Cache/autoload.php";

use Symfony\Component\Cache\Adapter\RedisAdapter;

$redis = RedisAdapter::createConnection("redis://127.0.0.1:$port?timeout=60" . ($isCluster ? "&redis_cluster=1" : ""));
[$pages, $prices] = [new RedisAdapter($redis, "pages", 3600), new RedisAdapter($redis, "prices", 3600)];

/** Returns how many of 30 values had to be computed. */
function misses($pool): int
{
    $misses = 0;
    foreach (range(1, 30) as $number) {
        $value = $pool->get("item$number", function () use (&$misses, $number) {
            $misses++;
            return "value $number";
        }, 0);
        $value === "value $number" or throw new Exception("item$number is $value");
    }
    return $misses;
}

report(misses($pages), misses($prices), misses($pages));
waitForFailover();
report(misses($pages), $pages->clear(), misses($pages), misses($prices));
