package shard

import "sync"

// broadcast is a signal that wakes all waiting goroutines. The zero value is ready to use.
type broadcast struct {
	mu sync.Mutex
	ch chan struct{} // ch is nil while no goroutine waits.
}

// nextSignal returns a channel that the next call of wakeAll closes.
func (b *broadcast) nextSignal() <-chan struct{} {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.ch == nil {
		b.ch = make(chan struct{})
	}
	return b.ch
}

// wakeAll wakes all waiting goroutines. It does not block.
func (b *broadcast) wakeAll() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.ch != nil {
		close(b.ch)
		b.ch = nil
	}
}
