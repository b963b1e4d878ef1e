<?php
// Usage of each application: php FILE PORT server|cluster. It prints one line, waits for a line of input, and prints another.
error_reporting(E_ALL & ~E_DEPRECATED);
$port = (int) $argv[1];
$isCluster = $argv[2] === "cluster";

function report(...$values): void
{
    echo json_encode($values), "\n";
}

function waitForFailover(): void
{
    fgets(STDIN);
}
