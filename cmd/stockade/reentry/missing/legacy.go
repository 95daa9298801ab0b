package missing

import (
	"stockade/allocator"
	"stockade/cmd/stockade/exporter"
	"stockade/router/api"
)

// Up to release 53c7f3d8, the exporter created tables in databases that cannot store all text. A list from such tables
// has escaped SKU names, such as KO<U+0141>O-2.

// realSKU returns the name of the SKU that a list means.
func (b *backup) realSKU(listed string) string {
	unescaped := exporter.UnescapeSKU(listed)
	if unescaped == listed {
		return listed
	}
	name := allocator.SKU(listed)
	if anchor := b.ledgers[allocator.AnchorShard(name, b.header.AnchorShards())]; anchor.BriefBucketReport(name).Policy.Version != 0 {
		return listed
	}
	return unescaped
}

// useRealSKUs applies realSKU to all lines of a listed order.
func (b *backup) useRealSKUs(order *api.Reservation) {
	for _, lines := range [][]api.Line{order.Lines, order.Shipped, order.Returned, order.Unshipped} {
		for i := range lines {
			lines[i].SKU = b.realSKU(lines[i].SKU)
		}
	}
}
