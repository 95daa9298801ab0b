package events

import (
	"crypto/sha256"
	"encoding/binary"
	"maps"
	"slices"
	"sort"
	"sync"

	"stockade/allocator"
)

// BuyerDigest identifies an erased buyer without revealing the buyer ID.
type BuyerDigest [16]byte

// Erasure records that the log entry at Index erased a buyer from the events up to and including that entry.
type Erasure struct {
	Buyer BuyerDigest
	Index uint64
	At    allocator.Millis // The log time of the entry.
}

// ErasureList is the part of a snapshot that lets a replica erase buyers whose commands it has not applied.
type ErasureList struct {
	Pending []Erasure // In the order of the log.
	// ForgottenThrough is the index of the newest erasure that is no longer listed. A replica that has not applied that
	// erasure to its stored events must discard them.
	ForgottenThrough uint64
}

// Erasures holds a shard's recent erasures. Stored events still contain the buyer IDs until they are rewritten, so
// every read must pass through Filter. The cost of Filter does not depend on the number of erasures. The methods are
// safe for concurrent use.
type Erasures struct {
	salt string

	mu            sync.RWMutex
	list          ErasureList // Snapshots share the elements of Pending, so they are never modified.
	newestByBuyer map[BuyerDigest]uint64
}

// SetSalt makes the digests specific to a cluster. Call it before any other method.
func (e *Erasures) SetSalt(salt string) { e.salt = salt }

func (e *Erasures) digest(buyerID []byte) BuyerDigest {
	var buf [256]byte
	sum := sha256.Sum256(append(append(buf[:0], e.salt...), buyerID...))
	return BuyerDigest(sum[:len(BuyerDigest{})])
}

// record adds the erasures among the encoded events of the entry at an index.
func (e *Erasures) record(index uint64, events []byte) {
	for buyerID, at := range allocator.ErasedBuyers(events) {
		erasure := Erasure{Buyer: e.digest([]byte(buyerID)), Index: index, At: at}
		e.mu.Lock()
		if e.newestByBuyer == nil {
			e.newestByBuyer = make(map[BuyerDigest]uint64)
		}
		e.newestByBuyer[erasure.Buyer] = index
		e.list.Pending = append(e.list.Pending, erasure)
		e.mu.Unlock()
	}
}

// List returns the current erasures. The caller must not modify them.
func (e *Erasures) List() ErasureList {
	e.mu.RLock()
	defer e.mu.RUnlock()
	return ErasureList{Pending: slices.Clip(e.list.Pending), ForgottenThrough: e.list.ForgottenThrough}
}

// NewestIndex returns the index of the newest erasure, or zero if there has been none.
func (l ErasureList) NewestIndex() uint64 {
	if len(l.Pending) == 0 {
		return l.ForgottenThrough
	}
	return l.Pending[len(l.Pending)-1].Index
}

// FirstAfter returns the oldest pending erasure whose index is higher than the given one.
func (l ErasureList) FirstAfter(index uint64) (first Erasure, found bool) {
	i := sort.Search(len(l.Pending), func(i int) bool { return l.Pending[i].Index > index })
	if i == len(l.Pending) {
		return Erasure{}, false
	}
	return l.Pending[i], true
}

// Replace replaces the erasures with those of a snapshot.
func (e *Erasures) Replace(list ErasureList) {
	newestByBuyer := make(map[BuyerDigest]uint64, len(list.Pending))
	for _, erasure := range list.Pending {
		newestByBuyer[erasure.Buyer] = erasure.Index
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.list = list
	e.newestByBuyer = newestByBuyer
}

// Forget removes the erasures up to an index that are older than a log time. The caller must have applied them to all
// stored events.
func (e *Erasures) Forget(throughIndex uint64, olderThan allocator.Millis) {
	e.mu.Lock()
	defer e.mu.Unlock()
	rest := e.list.Pending
	for len(rest) > 0 && rest[0].Index <= throughIndex && rest[0].At < olderThan {
		e.list.ForgottenThrough = rest[0].Index
		rest = rest[1:]
	}
	if len(rest) == len(e.list.Pending) {
		return
	}
	e.list.Pending = slices.Clone(rest)
	maps.DeleteFunc(e.newestByBuyer, func(_ BuyerDigest, index uint64) bool { return index <= e.list.ForgottenThrough })
}

// Filter is a Filter that removes the IDs of erased buyers from well-formed entries. A buyer who returns after an
// erasure keeps the ID in the later events.
func (e *Erasures) Filter(entries []byte) []byte {
	list := e.List()
	if len(list.Pending) == 0 || len(entries) == 0 || binary.LittleEndian.Uint64(entries) > list.NewestIndex() {
		return entries
	}
	var index uint64
	isErased := func(buyerID []byte) bool {
		digest := e.digest(buyerID)
		e.mu.RLock()
		defer e.mu.RUnlock()
		return index <= e.newestByBuyer[digest]
	}
	filtered := make([]byte, 0, len(entries))
	for rest := entries; len(rest) > 0; {
		index = binary.LittleEndian.Uint64(rest)
		end := entryHeaderLen + binary.LittleEndian.Uint32(rest[12:])
		filtered = append(filtered, rest[:entryHeaderLen]...)
		start := len(filtered)
		filtered = allocator.AppendEventsWithoutBuyers(filtered, rest[entryHeaderLen:end], isErased)
		binary.LittleEndian.PutUint32(filtered[start-4:], uint32(len(filtered)-start))
		rest = rest[end:]
	}
	return filtered
}
