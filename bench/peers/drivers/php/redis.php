<?php

// This page makes one checkout through phpredis, on a persistent connection. See ../README.md for the settings.

declare(strict_types=1);

/** @var array{redisHost: string, redisPort: int, ca: string, reserveScript: string, confirmScript: string} $settings */
$settings = json_decode(getenv('DRIVER_SETTINGS'), true);

$timeout = 10.0;
$context = ['stream' => ['cafile' => $settings['ca']]];
$redis = new Redis();
$redis->pconnect("tls://{$settings['redisHost']}", $settings['redisPort'], $timeout, null, 0, $timeout, $context);

$order = bin2hex(random_bytes(16));
foreach ([$settings['reserveScript'], $settings['confirmScript']] as $script) {
    $nowMs = (int) (microtime(true) * 1000);
    [$result, $replicas] = $redis->pipeline()->evalSha($script, [$order, $nowMs])->rawCommand('WAIT', 1, 0)->exec();
    if (!is_int($result) || $result < 0 || $replicas < 1) {
        throw new RuntimeException('the script rejected the order, or no replica has it');
    }
}

echo 'confirmed';
