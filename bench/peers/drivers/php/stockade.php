<?php

// This page makes one checkout through Stockade's PHP client. See ../README.md for the settings.

declare(strict_types=1);

use Stockade\Stockade;

spl_autoload_register(static function (string $class): void {
    require dirname(__DIR__, 4) . '/router/client/php/src/' . substr($class, strlen('Stockade\\')) . '.php';
});

/** @var array{nodes: list<string>, token: string, ca: string, sku: string} $settings */
$settings = json_decode(getenv('DRIVER_SETTINGS'), true);

$stockade = new Stockade($settings['nodes'], token: $settings['token'], ca: $settings['ca']);
$reservation = $stockade->reserve(sku: $settings['sku'], quantity: 1);
$stockade->confirm($reservation['id']);

echo 'confirmed';
