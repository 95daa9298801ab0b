package ledger

import (
	"cmp"
	"iter"
	"slices"
	"strings"

	"stockade/allocator"
)

// Names has the buckets that a shard anchors in the order of their names, so that a list costs what it shows. It is kept beside a
// state and is no part of it: names never change and buckets stay, so it only has to be extended. The zero value has none. A value
// never changes, and may be read by many goroutines.
type Names struct {
	sorted  []uint32
	buckets int // so many of the state were looked at
}

// Of gives the names of a view, which must be of the same state as all views before, and not older.
func (n Names) Of(v *View) Names {
	var added []uint32
	for no := n.buckets; no < v.stock.buckets.Len(); no++ {
		if v.stock.buckets.At(uint32(no)).anchor {
			added = append(added, uint32(no))
		}
	}
	if n.buckets = v.stock.buckets.Len(); added == nil {
		return n
	}
	slices.SortFunc(added, func(a, b uint32) int { return cmp.Compare(v.name(a), v.name(b)) })
	all, rest := make([]uint32, 0, len(n.sorted)+len(added)), n.sorted
	for _, no := range added {
		at := v.search(rest, v.name(no))
		all, rest = append(append(all, rest[:at]...), no), rest[at:]
	}
	all = append(all, rest...)
	n.sorted = all
	return n
}

// Peek is the state as a view that is only valid until it changes, and whether names that are of this state have all of it.
func (s *State) Peek(n Names) (*View, bool) {
	return (*View)(&s.data), n.buckets == s.stock.buckets.Len()
}

func (v *View) name(no uint32) allocator.SKU { return v.stock.buckets.At(no).sku() }

// search gives the place of the first bucket whose name is not before one.
func (v *View) search(sorted []uint32, name allocator.SKU) int {
	at, _ := slices.BinarySearchFunc(sorted, name, func(no uint32, name allocator.SKU) int { return cmp.Compare(v.name(no), name) })
	return at
}

// Listed is a SKU of a view. It is only valid until the next one.
type Listed struct {
	view *View
	*bucket
}

// SKUs iterates in order over those anchored at this shard whose names begin with prefix and follow after. names must be Of the view.
func (v *View) SKUs(names Names, prefix string, after allocator.SKU) iter.Seq[Listed] {
	return func(yield func(Listed) bool) {
		for some := range slices.Chunk(names.sorted[v.search(names.sorted, max(after, allocator.SKU(prefix))):], warmBuckets) {
			v.warm(some)
			for _, no := range some {
				b := v.stock.buckets.At(no)
				if !strings.HasPrefix(string(b.sku()), prefix) || b.sku() > after && !b.policy.Deleted && !yield(Listed{v, b}) {
					return
				}
			}
		}
	}
}

const warmBuckets = 34 // three times that is a usual page and the row behind it

// warm reads buckets and their metadata into the cache. In the order of their names they lie all over the memory, and the processor waits for many
// at once only if nothing else comes between.
//
//go:noinline
func (v *View) warm(buckets []uint32) (sum int64) {
	for _, no := range buckets {
		b := v.stock.buckets.At(no)
		sum += int64(b.policy.Version) + int64(b.policy.SaleEnds+b.policy.Born+b.created) + int64(b.accounts[0]+b.deposited+b.gone+b.short) + int64(b.nameLen+b.name[31])
	}
	for _, no := range buckets {
		if text := (Listed{v, v.stock.buckets.At(no)}).Metadata(); len(text) > 0 {
			sum += int64(text[0])
		}
	}
	return sum
}

// SKU is the name, in the memory of the view.
func (l Listed) SKU() allocator.SKU { return l.sku() }

// Policy must not be changed.
func (l Listed) Policy() *allocator.Policy { return &l.policy }

// Available is what this shard has for sale.
func (l Listed) Available() allocator.Quantity { return l.accounts[accountAvailable] }

// Metadata must not be changed.
func (l Listed) Metadata() []byte {
	if l.metadata == 0 {
		return nil
	}
	return *l.view.stock.metadata.At(l.metadata - 1)
}

// Summary is the row of a list.
func (l Listed) Summary() allocator.SKUSummary {
	return allocator.SKUSummary{
		SKU: l.sku().Clone(), Policy: l.policy, Created: l.created, Updated: l.updated, SKUStock: (*data)(l.view).stockOf(l.bucket),
	}
}
