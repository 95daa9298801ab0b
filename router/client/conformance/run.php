<?php

// Reads calls from standard input, runs them with the installed package, and prints the outcome of each.

declare(strict_types=1);

use Stockade\BatchOutcome;
use Stockade\Stockade;
use Stockade\StockadeError;

require 'vendor/autoload.php';

function make(Stockade $client, string $call, array $given, int $take): mixed
{
    if ($call === 'sign_webhook') {
        [$secret, $body] = [Stockade::newWebhookSecret(), $given['reference']];
        return Stockade::webhookEvent($secret, Stockade::signWebhook($secret, $body), $body);
    }
    $answer = $client->{lcfirst(str_replace('_', '', ucwords($call, '_')))}(...$given);
    if (str_ends_with($call, '_batch')) {
        return array_map(describeOutcome(...), $answer);
    }
    if (!$take) {
        return $answer;
    }
    $subjects = [];
    foreach ($answer as $event) {
        $subject = $event['data']['reservation']['id'] ?? $event['data']['sku']['sku'];
        $subjects[] = isset($event['truncated']) ? 'truncated' : $subject;
        if (count($subjects) === $take) {
            return $subjects;
        }
    }
}

function describeError(StockadeError $error): array
{
    return [
        'kind' => $error->kind,
        'code' => $error->getCode(),
        'unknown' => $error->unknown,
        'key' => $error->key,
        'message' => $error->getMessage(),
        'has_request_id' => (bool) $error->requestId,
        'opens_at' => $error->problem['opens_at'] ?? null,
    ];
}

function describeOutcome(BatchOutcome $outcome): array
{
    return [
        'value' => $outcome->value,
        'error' => $outcome->error ? describeError($outcome->error) : null,
        'has_key' => (bool) $outcome->key,
        'replayed' => $outcome->replayed,
    ];
}

$outcomes = [];
$id = null;
foreach (json_decode(stream_get_contents(STDIN), true) as $one) {
    if (($one['with']['id'] ?? null) === '$id') {
        $one['with']['id'] = $id;
    }
    foreach ($one['with']['actions'] ?? [] as $index => $action) {
        if ($action['id'] === '$id') {
            $one['with']['actions'][$index]['id'] = $id;
        }
    }
    try {
        $client = new Stockade($one['nodes'], ca: $one['ca'] ?? null, timeout: $one['seconds']);
        // A PHP client makes one call at a time, so concurrent calls run in sequence.
        for ($copy = 0; $copy < max(1, $one['concurrent'], $one['sequential']); $copy++) {
            $answer = make($client, $one['call'], $one['with'], $one['take']);
        }
        $id = $answer['id'] ?? $id;
        $outcomes[] = compact('answer');
    } catch (StockadeError $error) {
        $outcomes[] = ['error' => describeError($error)];
    }
}
echo json_encode($outcomes);
