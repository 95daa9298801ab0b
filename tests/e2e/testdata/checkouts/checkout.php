<?php

// Makes checkouts with the PHP client. upgrade_libraries_test.go describes the protocol.

declare(strict_types=1);

use Stockade\Stockade;

spl_autoload_register(static function (string $class): void {
    require getcwd() . '/router/client/php/src/' . substr($class, strlen('Stockade\\')) . '.php';
});

$sku = $argv[1];
$urls = array_slice($argv, 2);
while (($count = fgets(STDIN)) !== false) {
    for ($i = 0; $i < (int) $count; $i++) {
        $stockade = new Stockade($urls); // Each request to a PHP page creates its own client.
        $reservation = $stockade->reserve(sku: $sku, quantity: 1);
        $order = $stockade->confirm($reservation['id']);
        echo $order['status'], "\n";
    }
}
