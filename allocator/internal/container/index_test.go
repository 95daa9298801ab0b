package container

import (
	"math/rand/v2"
	"testing"
)

// indexModel keeps an Index and a reference map with the same entries.
type indexModel struct {
	index Index
	hash  map[uint32]uint64
}

func newIndexModel() *indexModel { return &indexModel{NewIndex(), map[uint32]uint64{}} }

func (m *indexModel) insert(hash uint64, value uint32) {
	m.index.Insert(hash, value)
	m.hash[value] = hash
}

func (m *indexModel) remove(t *testing.T, value uint32) {
	t.Helper()
	if !m.index.Remove(m.hash[value], value) {
		t.Fatalf("Remove(%d) returned false, want true", value)
	}
	delete(m.hash, value)
}

func (x *Index) contains(hash uint64, value uint32) bool {
	p := x.Probe(hash)
	for got, ok := p.Next(); ok; got, ok = p.Next() {
		if got == value {
			return true
		}
	}
	return false
}

// check verifies that every entry can be found, and that the used slots of each cache line come first.
func (m *indexModel) check(t *testing.T) {
	t.Helper()
	for value, hash := range m.hash {
		if !m.index.contains(hash, value) {
			t.Fatalf("value %d with hash %x is missing from an index of %d entries", value, hash, len(m.hash))
		}
	}
	total := 0
	for i := range m.index.segments {
		s := &m.index.segments[i]
		total += int(s.count)
		for at := 0; at < len(s.slots); at++ {
			if at%slotsPerCacheLine != 0 && s.slots[at] != 0 && s.slots[at-1] == 0 {
				t.Fatalf("segment %d: slot %d is used, but the previous slot in its cache line is empty", i, at)
			}
		}
	}
	if m.index.count != len(m.hash) || total != len(m.hash) {
		t.Fatalf("the index counts %d entries and its segments count %d, want %d", m.index.count, total, len(m.hash))
	}
}

func TestIndexAgainstMap(t *testing.T) {
	rnd := rand.New(rand.NewPCG(1, 2))
	m := newIndexModel()
	next := uint32(0)
	for round := range 40 {
		for range rnd.IntN(2000) {
			m.insert(rnd.Uint64(), next)
			next++
		}
		for value := range m.hash {
			if rnd.IntN(3) == 0 {
				m.remove(t, value)
			}
		}
		m.check(t)
		if round%10 == 0 && m.index.contains(rnd.Uint64(), next) {
			t.Fatal("the index contains a value that was never inserted")
		}
	}
	if m.index.directoryDepth < 3 {
		t.Errorf("the directory depth is %d, want at least 3 so that the test covers splits", m.index.directoryDepth)
	}
}

// TestIndexCollisions uses entries with the same start slot, the same directory entry, or the same hash.
func TestIndexCollisions(t *testing.T) {
	for name, hash := range map[string]func(i uint64) uint64{
		"one start slot": func(i uint64) uint64 { return i << 50 },
		"one directory":  func(i uint64) uint64 { return 0xabc<<52 | i<<32 },
		"one hash":       func(uint64) uint64 { return 12345 << 32 },
		"zero tags":      func(i uint64) uint64 { return i },
	} {
		t.Run(name, func(t *testing.T) {
			m := newIndexModel()
			for i := range uint32(1000) {
				m.insert(hash(uint64(i)), i)
			}
			m.check(t)
			for i := uint32(0); i < 1000; i += 3 {
				m.remove(t, i)
			}
			m.check(t)
			if m.index.Remove(hash(0), 0) {
				t.Error("a second Remove of the same value returned true, want false")
			}
		})
	}
}

func TestPresizedIndex(t *testing.T) {
	for _, n := range []int{1, 960, 961, 15_000, 20_000} {
		hashes, values := make([]uint64, n), make([]uint32, n)
		presized, grown := NewIndexFor(n), NewIndex()
		for i := range n {
			hashes[i], values[i] = HashPair(HashSeed, uint64(i), 0), uint32(i)
			grown.Insert(hashes[i], values[i])
		}
		presized.InsertAll(hashes, values)
		if at, missing := presized.FirstMissing(hashes, values); missing || presized.Len() != n {
			t.Errorf("%d values: Len is %d, and FirstMissing returned %d, %v, want all values", n, presized.Len(), at, missing)
		}
		if got, want := presized.MemoryBytes(), grown.MemoryBytes(); got > want {
			t.Errorf("%d values: the index takes %d bytes, want at most the %d of an index that has grown", n, got, want)
		}
		presized.Remove(hashes[n/2], values[n/2])
		if at, missing := presized.FirstMissing(hashes, values); !missing || at != n/2 {
			t.Errorf("%d values: FirstMissing returned %d, %v after a removal, want %d, true", n, at, missing, n/2)
		}
	}
}
