<?php

declare(strict_types=1);

namespace Stockade;

/**
 * Ends an attempt that got no complete response. It never reaches the application.
 *
 * @internal
 */
final class TransportError extends \Exception
{
    /**
     * @param bool $unsent Whether no byte of the request was sent.
     * @param ?int $replacement The node to switch to, if the attempt's node is unresponsive.
     */
    public function __construct(
        string $reason,
        public readonly bool $unsent = false,
        public readonly ?int $replacement = null,
    ) {
        parent::__construct($reason);
    }
}
