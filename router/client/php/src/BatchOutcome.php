<?php

declare(strict_types=1);

namespace Stockade;

/**
 * The outcome of one item of a batch. Exactly one of value and error is set.
 *
 * @template-covariant Value
 */
final class BatchOutcome
{
    /**
     * @param Value|null $value The response to the item, if the item succeeded.
     * @param ?StockadeError $error The error that a single call would have thrown, if the item failed.
     * @param ?string $key The idempotency key that was sent.
     * @param bool $replayed Whether an earlier call, or an earlier attempt of this call, had already applied the item.
     */
    public function __construct(
        public readonly mixed $value = null,
        public readonly ?StockadeError $error = null,
        public readonly ?string $key = null,
        public readonly bool $replayed = false,
    ) {
    }
}
