<?php
// Page views with Predis: a client that stays connected, and a new one for each page, as under PHP-FPM.
require __DIR__ . "/common.php";
require "Predis/autoload.php";

$connect = fn() => $isCluster
    ? new Predis\Client(["tcp://127.0.0.1:$port"], ["cluster" => "redis", "prefix" => "predis:"])
    : new Predis\Client("tcp://127.0.0.1:$port", ["prefix" => "predis:"]);

function browse($lasting, $connect): void
{
    $views = $comments = 0;
    foreach (range(1, 30) as $page) {
        $views += $lasting->incr("views:$page");
        $comments += $connect()->rpush("comments:$page", ["first", "second"]);
        $lasting->zincrby("ranking", $page, "page$page");
    }
    report($views, $comments, $lasting->zrevrange("ranking", 0, 0, ["withscores" => true]));
}

$lasting = $connect();
browse($lasting, $connect);
waitForFailover();
browse($lasting, $connect);
