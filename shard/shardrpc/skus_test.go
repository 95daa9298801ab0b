package shardrpc

import (
	"fmt"
	"testing"

	"stockade/allocator"
	"stockade/allocator/ledger"
	"stockade/internal/skuname"
	"stockade/tests/harness/ledgertest"
)

// newCatalogView returns a view of a shard with the SKUs CAP-0, CAP-1 and so on, and its index.
func newCatalogView(t *testing.T, size int) (*ledger.View, ledger.SKUIndex) {
	s := ledgertest.New(t, ledger.Config{Shards: 1})
	for i := range size {
		put := allocator.PutSKU{SKU: allocator.SKU(fmt.Sprint("CAP-", i)), HasOnHand: true, Policy: allocator.Policy{DefaultTTL: 1, MaxTTL: 1}}
		if err := s.BeginBatch(1); err != nil {
			t.Fatal(err)
		}
		if _, err := s.Apply(put.AppendTo(nil), nil); err != nil {
			t.Fatal(err)
		}
	}
	view := s.Freeze()
	return view, ledger.SKUIndex{}.ExtendedTo(view, skuname.Hash)
}

// TestSearchForSpellingsFoldsNoName relies on the allocation that folding a name with capital letters needs.
func TestSearchForSpellingsFoldsNoName(t *testing.T) {
	const size = 2000
	view, names := newCatalogView(t, size)
	request := ListSKUsRequest{Limit: size, Filter: SKUFilter{SpellingSet: NewSpellingSet(map[string]bool{"cap-7": true})}}
	var rows []allocator.SKUSummary
	allocations := testing.AllocsPerRun(2, func() { rows = request.Evaluate(view, names).SKUs })
	if len(rows) != 1 || rows[0].SKU != "CAP-7" || allocations > size/100 {
		t.Errorf("the search found %d SKUs with %.0f allocations, want only CAP-7 and no allocation for each SKU", len(rows), allocations)
	}
}

func TestCountOfStockedSKUsCopiesNoRow(t *testing.T) {
	const size = 200
	view, names := newCatalogView(t, size)
	request := ListSKUsRequest{Limit: size, CountsDecided: true, Filter: SKUFilter{StockedAt: 1}}
	var count int
	allocations := testing.AllocsPerRun(2, func() { count = request.Evaluate(view, names).Count })
	if count != size || allocations > size/10 {
		t.Errorf("the shard counted %d SKUs with %.0f allocations, want %d SKUs and no allocation for each", count, allocations, size)
	}
}

func TestIsQuota(t *testing.T) {
	for _, c := range []struct {
		sku, prefix string
		want        bool
	}{
		{"quota:welcome", "", true}, {"berlin:quota:welcome", "", true}, {"berlin-quota:welcome", "berlin-", true},
		{"quota:welcome", "quota:w", true}, {"berlin-quota:welcome", "", false}, {"quota", "", false}, {"quotation:1", "", false},
	} {
		if got := IsQuota(c.sku, c.prefix); got != c.want {
			t.Errorf("IsQuota(%q, %q) returned %t, want %t", c.sku, c.prefix, got, c.want)
		}
	}
}

// BenchmarkSKUs reads pages of 100 SKUs from all over a catalog, and searches the catalog for a word that it does
// not contain.
func BenchmarkSKUs(b *testing.B) {
	for _, size := range []int{10_000, 1_000_000} {
		s := ledgertest.New(b, ledger.Config{Shards: 1})
		var err error
		name := func(i int) allocator.SKU { return allocator.SKU(fmt.Sprintf("ART-%07d", i*7919%size)) }
		for i := 0; i < size && err == nil; i++ {
			put := allocator.PutSKU{SKU: name(i), HasOnHand: true, OnHand: 1, Policy: allocator.Policy{DefaultTTL: 1, MaxTTL: 1}, Metadata: []byte(`{"name":"Desk lamp"}`)}
			if err = s.BeginBatch(1); err == nil {
				_, err = s.Apply(put.AppendTo(nil), nil)
			}
		}
		if err != nil {
			b.Fatal(err)
		}
		names := ledger.SKUIndex{}.ExtendedTo(s.Freeze(), skuname.Hash)
		b.Run(fmt.Sprint("page of ", size), func(b *testing.B) {
			view, _ := s.UnfrozenView(names)
			for i := 0; b.Loop(); i++ {
				ListSKUsRequest{After: name(i), Limit: 100}.Evaluate(view, names)
			}
		})
		b.Run(fmt.Sprint("search of ", size), func(b *testing.B) {
			for b.Loop() {
				ListSKUsRequest{Limit: 100, Filter: SKUFilter{Words: []string{"chair"}}}.Evaluate(s.Freeze(), names)
			}
		})
	}
}
