package container

import (
	"iter"
	"slices"
	"sort"
)

// maxItemsPerBlock limits the items that one change of a SortedList moves or copies.
const maxItemsPerBlock = 128

// Ordered is the constraint on the items of a SortedList. Compare must examine only the fields that identify an item.
type Ordered[T any] interface {
	Compare(other T) int
}

// SortedList is a copy-on-write list of unique items in ascending order. It stores the items in blocks, so that an
// insertion or a deletion does not move all later items. Its methods identify an item by a key, which is an item that
// compares as equal. A pointer to an item is valid until the list changes.
type SortedList[T Ordered[T]] struct {
	blocks []block[T] // No block is empty.
	length int
}

type block[T any] struct {
	items []T
	epoch uint64 // The epoch in which items was allocated.
}

// Len returns the number of items.
func (l *SortedList[T]) Len() int { return l.length }

// search returns the position of an item in a list that is not empty. If the item is missing, it returns the insertion
// point and false.
func (l *SortedList[T]) search(key T) (blockNo, at int, ok bool) {
	blockNo = sort.Search(len(l.blocks)-1, func(i int) bool { return l.blocks[i+1].items[0].Compare(key) > 0 })
	at, ok = slices.BinarySearchFunc(l.blocks[blockNo].items, key, T.Compare)
	return blockNo, at, ok
}

// editBlock returns a block for writing. It first copies the items if they are from another epoch.
func (l *SortedList[T]) editBlock(blockNo int, epoch uint64) *block[T] {
	b := &l.blocks[blockNo]
	if b.epoch != epoch {
		*b = block[T]{slices.Clone(b.items), epoch}
	}
	return b
}

// Find returns an item for reading, or nil if the item is missing.
func (l *SortedList[T]) Find(key T) *T {
	if l.length == 0 {
		return nil
	}
	blockNo, at, ok := l.search(key)
	if !ok {
		return nil
	}
	return &l.blocks[blockNo].items[at]
}

// Edit returns an item for writing. If the item is missing, it first inserts the key.
func (l *SortedList[T]) Edit(key T, epoch uint64) *T {
	if l.length == 0 {
		l.blocks = []block[T]{{[]T{key}, epoch}}
		l.length = 1
	}
	blockNo, at, ok := l.search(key)
	if !ok && len(l.blocks[blockNo].items) == maxItemsPerBlock {
		l.splitBlock(blockNo, epoch)
		blockNo, at, _ = l.search(key)
	}
	b := l.editBlock(blockNo, epoch)
	if !ok {
		b.items = slices.Insert(b.items, at, key)
		l.length++
	}
	return &b.items[at]
}

func (l *SortedList[T]) splitBlock(blockNo int, epoch uint64) {
	items := l.blocks[blockNo].items
	first := block[T]{slices.Clone(items[:len(items)/2]), epoch}
	second := block[T]{slices.Clone(items[len(items)/2:]), epoch}
	l.blocks = slices.Replace(l.blocks, blockNo, blockNo+1, first, second)
}

// Delete removes an item, if the list contains it.
func (l *SortedList[T]) Delete(key T, epoch uint64) {
	if l.length == 0 {
		return
	}
	blockNo, at, ok := l.search(key)
	if !ok {
		return
	}
	b := l.editBlock(blockNo, epoch)
	b.items = slices.Delete(b.items, at, at+1)
	l.length--
	if len(b.items) == 0 {
		l.blocks = slices.Delete(l.blocks, blockNo, blockNo+1)
	}
}

// DeleteFunc calls shouldDelete once for each item in ascending order, and removes the items for which it returns true.
func (l *SortedList[T]) DeleteFunc(shouldDelete func(T) bool, epoch uint64) {
	l.length = 0
	for blockNo := range l.blocks {
		b := l.editBlock(blockNo, epoch)
		b.items = slices.DeleteFunc(b.items, shouldDelete)
		l.length += len(b.items)
	}
	l.blocks = slices.DeleteFunc(l.blocks, func(b block[T]) bool { return len(b.items) == 0 })
}

// All iterates over the items in ascending order. The list must not change meanwhile.
func (l *SortedList[T]) All() iter.Seq[T] {
	return func(yield func(T) bool) {
		for _, b := range l.blocks {
			for _, item := range b.items {
				if !yield(item) {
					return
				}
			}
		}
	}
}

// IsAfterLast reports whether a key is greater than all items.
func (l *SortedList[T]) IsAfterLast(key T) bool {
	if l.length == 0 {
		return true
	}
	items := l.blocks[len(l.blocks)-1].items
	return key.Compare(items[len(items)-1]) > 0
}

// Freeze returns a read-only copy. The caller must start a new epoch.
func (l *SortedList[T]) Freeze() SortedList[T] {
	return SortedList[T]{blocks: slices.Clone(l.blocks), length: l.length}
}
