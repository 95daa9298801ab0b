package ledger

import (
	"bytes"
	"iter"
	"strconv"

	"stockade/allocator"
)

// bundleIndex lists the anchored bundles that contain each component, so that the deletion of a SKU needs no scan of the catalog.
// It is derived from the metadata, is not part of a snapshot, and affects no command.
type bundleIndex map[allocator.SKU]bucketSet

// update adds a bundle under each of its components, or removes it.
func (index bundleIndex) update(bucketNo uint32, metadata []byte, isListed bool) {
	for component := range componentsIn(metadata) {
		bundles := index[component]
		if isListed {
			bundles.add(bucketNo)
		} else {
			bundles.remove(bucketNo)
		}
		index[component] = bundles
		if bundles.size == 0 {
			delete(index, component)
		}
	}
}

// componentsIn iterates over the components in the metadata of a bundle. The routers of all releases start that metadata with
// {"components":[{"sku":"a","quantity":1},…], and strconv decodes every escape that they write.
func componentsIn(metadata []byte) iter.Seq[allocator.SKU] {
	return func(yield func(allocator.SKU) bool) {
		rest, hasNext := bytes.CutPrefix(metadata, []byte(`{"components":[{"sku":`))
		for hasNext {
			quoted, _ := strconv.QuotedPrefix(string(rest))
			name, err := strconv.Unquote(quoted)
			if err != nil || !yield(allocator.SKU(name)) {
				return
			}
			_, rest, _ = bytes.Cut(rest[len(quoted):], []byte("}"))
			rest, hasNext = bytes.CutPrefix(rest, []byte(`,{"sku":`))
		}
	}
}

// indexBundle adds a bucket to the index of bundles, or removes it. It ignores a bucket that is not an anchored bundle.
func (s *stock) indexBundle(bucketNo uint32, isListed bool) {
	if b := s.at(bucketNo); b.isAnchor && b.policy.IsBundle && !b.policy.Deleted {
		s.bundles.update(bucketNo, s.metadataOf(bucketNo), isListed)
	}
}

// AnchoredBundlesContaining iterates over the bundles that this shard anchors, and that contain any of the SKUs. The state must not
// change meanwhile.
func (s *State) AnchoredBundlesContaining(components []allocator.SKU) iter.Seq[SKURow] {
	return func(yield func(SKURow) bool) {
		var found bucketSet
		for _, component := range components {
			bundles := s.stock.bundles[component]
			for bucketNo := range bundles.all() {
				found.add(bucketNo)
			}
		}
		for bucketNo := range found.all() {
			if !yield(SKURow{(*View)(&s.persistentState), s.stock.at(bucketNo)}) {
				return
			}
		}
	}
}
