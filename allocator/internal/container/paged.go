package container

// chunkItems is how many items are copied when one of them changes after a
// freeze, which takes about a microsecond.
const chunkItems = 64

// chunk has no header, so that its size is a multiple of the item's and wastes
// no memory.
type chunk[T any] [chunkItems]T

// Paged is a growing copy-on-write array. A freeze copies only the list of
// chunks; each chunk is copied before it is next written.
type Paged[T any] struct {
	chunks []*chunk[T]
	epochs []uint64 // of each chunk: the epoch it was made in
	n      int
}

// Len is how many items there are.
func (p *Paged[T]) Len() int { return p.n }

// Cap is for how many there is memory.
func (p *Paged[T]) Cap() int { return len(p.chunks) * chunkItems }

// At returns an item for reading. The pointer is valid until the array changes.
func (p *Paged[T]) At(i uint32) *T {
	return &p.chunks[i/chunkItems][i%chunkItems]
}

// Edit returns an item for writing, in the current epoch.
func (p *Paged[T]) Edit(i uint32, epoch uint64) *T {
	c := i / chunkItems
	if p.epochs[c] != epoch {
		fresh := *p.chunks[c]
		p.chunks[c], p.epochs[c] = &fresh, epoch
	}
	return &p.chunks[c][i%chunkItems]
}

// Grow appends a zero item and returns its number.
func (p *Paged[T]) Grow(epoch uint64) uint32 {
	if p.n == len(p.chunks)*chunkItems {
		p.chunks = append(p.chunks, new(chunk[T]))
		p.epochs = append(p.epochs, epoch)
	}
	p.n++
	return uint32(p.n - 1)
}

// Freeze returns a read-only copy. The caller must start a new epoch.
func (p *Paged[T]) Freeze() Paged[T] {
	return Paged[T]{chunks: append([]*chunk[T](nil), p.chunks...), n: p.n}
}
