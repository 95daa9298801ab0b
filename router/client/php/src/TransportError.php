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
     * @param bool $malformedAddress Whether no request can be built for the address of the node.
     */
    public function __construct(
        string $reason,
        public readonly bool $unsent = false,
        public readonly ?int $replacement = null,
        public readonly bool $malformedAddress = false,
    ) {
        parent::__construct($reason);
    }
}
