<?php
// Laravel's cache, lock and queue in database 0, set up as docs/proxy.md says.
require __DIR__ . "/common.php";
foreach (["Container", "Redis", "Cache", "Queue"] as $component) {
    require_once "Illuminate/$component/autoload.php";
}

$container = new Illuminate\Container\Container();
$server = ["host" => "127.0.0.1", "port" => $port, "database" => 0, "timeout" => 60];
$options = ["options" => ["cluster" => "redis", "prefix" => "laravel:"]];
$connections = $isCluster ? ["clusters" => ["default" => [$server]]] : ["default" => $server];
$redis = new Illuminate\Redis\RedisManager($container, "phpredis", $options + $connections);
$cache = new Illuminate\Cache\Repository(new Illuminate\Cache\RedisStore($redis, "cache"));
$queue = new Illuminate\Queue\RedisQueue($redis, "{default}", "default", 3600);
$queue->setContainer($container);

$users = range(1, 30);
foreach ($users as $user) {
    $cache->put("user:$user", $user, 3600);
    $queue->push("SendMail", ["user" => $user]);
}
$queue->later(3600, "SendReminder");
$lock = $cache->lock("report", 3600);
report($queue->size(), $lock->get(), $cache->add("user:1", 0, 3600));

waitForFailover();
$mailed = 0;
while ($job = $queue->pop()) {
    $mailed += $job->payload()["data"]["user"];
    $job->delete();
}
$cached = array_sum($cache->many(array_map(fn($user) => "user:$user", $users)));
report($mailed, $queue->size(), $cached, $cache->lock("report", 3600)->get(), $lock->release());
