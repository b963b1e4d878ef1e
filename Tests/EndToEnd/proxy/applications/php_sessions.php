<?php
// PHP sessions in phpredis, with locking.
$url = parse_url(getenv("REDIS_URL"));
ini_set("session.save_handler", "redis");
ini_set("session.save_path", "tcp://{$url["host"]}:{$url["port"]}");
ini_set("session.use_cookies", "0");
ini_set("redis.session.locking_enabled", "1");

$visits = 0;
for ($request = 0; $request < 30; $request++) {
    session_id("visitor" . $request % 10);
    session_start();
    $visits += $_SESSION["visits"] = ($_SESSION["visits"] ?? 0) + 1;
    if ($request < 25) {
        session_write_close();
    } else {
        session_destroy();
    }
}
$redis = new Redis();
$redis->connect($url["host"], $url["port"]);
echo $visits, " ", count($redis->keys("PHPREDIS_SESSION:*")), "\n";
