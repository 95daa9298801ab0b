package container

// itemsPerChunk is the number of items in a chunk. The first write to a chunk after a freeze copies the whole chunk,
// which takes about a microsecond.
const itemsPerChunk = 64

// chunk is the unit of copy-on-write. It has no header, so its size is a multiple of the item size and wastes no
// memory.
type chunk[T any] [itemsPerChunk]T

// PagedArray is a growable copy-on-write array. Freeze copies only the list of chunks. A chunk from an earlier
// epoch is copied before it is written.
type PagedArray[T any] struct {
	chunks      []*chunk[T]
	chunkEpochs []uint64 // The epoch in which each chunk was allocated.
	length      int
}

// Len returns the number of items.
func (p *PagedArray[T]) Len() int { return p.length }

// Cap returns the number of items for which memory is allocated.
func (p *PagedArray[T]) Cap() int { return len(p.chunks) * itemsPerChunk }

// At returns an item for reading. The pointer is valid until the array changes.
func (p *PagedArray[T]) At(i uint32) *T {
	return &p.chunks[i/itemsPerChunk][i%itemsPerChunk]
}

// Edit returns an item for writing. It first copies the item's chunk if that is from another epoch.
func (p *PagedArray[T]) Edit(i uint32, epoch uint64) *T {
	c := i / itemsPerChunk
	if p.chunkEpochs[c] != epoch {
		fresh := *p.chunks[c]
		p.chunks[c] = &fresh
		p.chunkEpochs[c] = epoch
	}
	return &p.chunks[c][i%itemsPerChunk]
}

// AppendZero appends a zero item and returns its index.
func (p *PagedArray[T]) AppendZero(epoch uint64) uint32 {
	if p.length == len(p.chunks)*itemsPerChunk {
		p.chunks = append(p.chunks, new(chunk[T]))
		p.chunkEpochs = append(p.chunkEpochs, epoch)
	}
	p.length++
	return uint32(p.length - 1)
}

// Freeze returns a read-only copy. The caller must start a new epoch.
func (p *PagedArray[T]) Freeze() PagedArray[T] {
	return PagedArray[T]{chunks: append([]*chunk[T](nil), p.chunks...), length: p.length}
}
