<?php

// Reads the calls of the argument sweep from standard input, and prints the outcome of each. See README.md.

declare(strict_types=1);

use Stockade\Stockade;
use Stockade\StockadeError;

spl_autoload_register(static function (string $class): void {
    require __DIR__ . '/../php/src/' . substr($class, strlen('Stockade\\')) . '.php';
});

function expand(mixed $value): mixed
{
    return match ($value) {
        '$nan' => NAN,
        '$infinity' => INF,
        '$unencodable' => "\xff",
        '$function' => fn (): int => 1,
        '$lazy' => (fn (): Generator => yield 1)(),
        '$nested' => (object) ['member' => fn (): int => 1],
        default => is_array($value) ? array_map(expand(...), $value) : $value,
    };
}

/**
 * @param array{method: string, arguments: list<array<string, mixed>>} $call
 * @return array{echo?: string, error?: string}
 */
function make(Stockade $client, array $call): array
{
    try {
        $error = $client->{$call['method']}(...expand($call['arguments'][0]))[0]->error ?? null;
    } catch (Throwable $thrown) {
        $error = $thrown;
    }
    if ($error instanceof StockadeError && $error->problem) {
        return ['echo' => $error->problem['detail']];
    }
    if ($error instanceof StockadeError && $error->kind !== 'invalid') {
        throw $error;
    }
    return $error ? ['error' => $error->getMessage()] : [];
}

$sweep = json_decode(stream_get_contents(STDIN), true);
$client = new Stockade($sweep['node'], timeout: 600);
$outcomes = [];
foreach ($sweep['calls'] as $call) {
    $outcomes[] = (object) make($client, $call);
}
echo json_encode($outcomes, JSON_INVALID_UTF8_SUBSTITUTE);
