package ledger_test

import (
	"context"
	"errors"
	"slices"
	"testing"

	"stockade/allocator"
	"stockade/allocator/internal/records"
	"stockade/allocator/ledger"
	"stockade/raftfsm/format"
)

// searchIDs returns the IDs that a search finds, and the number of pages that it reads.
func searchIDs(view *ledger.View, f allocator.ReservationFilter, limit int) (ids []allocator.ReservationID, pagesRead int) {
	found, _ := view.SearchReservations(f, limit, func() error {
		pagesRead++
		return nil
	})
	for _, r := range found {
		ids = append(ids, r.ID)
	}
	return ids, pagesRead
}

// sellCart sells one unit of each SKU. The SKUs must be sorted.
func (s searchFixture) sellCart(skus ...allocator.SKU) allocator.ReservationID {
	command := &allocator.Reserve{Key: s.nextKey()}
	for _, sku := range skus {
		command.Lines = append(command.Lines, allocator.Line{SKU: sku, Quantity: 1})
	}
	id := s.mustApply(command).Reservation.ID
	s.mustApply(&allocator.Confirm{ID: id})
	return id
}

// sellPages fills pages with orders of a new SKU, and returns the SKU and the last order.
func (s searchFixture) sellPages(pages int) (sku allocator.SKU, last allocator.ReservationID) {
	sku = s.createSKU("filler", 10_000, unrestrictedPolicy())
	for range pages * records.RecordsPerPage {
		last = s.sellCart(sku)
	}
	return sku, last
}

// TestListOrdersOfSKU starts at every cursor, including those at the end of a page and between receipts and records.
func TestListOrdersOfSKU(t *testing.T) {
	s := newSearchFixture(t, format.Newest)
	other := s.createSKU("b", 10_000, unrestrictedPolicy())
	drop := s.createSKU("drop", 10_000, unrestrictedPolicy())
	var orders []allocator.ReservationID
	for i := range 2 * records.RecordsPerPage {
		s.sellCart(other)
		orders = append(orders, s.sellCart(drop), s.sellCart(other, drop))
		if i == 400 {
			s.purgeRecords()
		}
	}
	view := s.Freeze()
	filter := allocator.ReservationFilter{SKU: drop, IncludeSold: true}
	for i, order := range orders {
		want := orders[i:min(i+3, len(orders))]
		if got, pagesRead := searchIDs(view, filter, 3); !slices.Equal(got, want) || pagesRead > 3 {
			t.Fatalf("the search after %d finds %v in %d pages, want %v in at most 3", filter.AfterSeq, got, pagesRead, want)
		}
		filter.AfterSeq = order.Seq
	}
}

func TestPreorderSearchSkipsOrdinaryOrders(t *testing.T) {
	s := newSearchFixture(t, format.Newest)
	policy := unrestrictedPolicy()
	policy.BackorderLimit = 10
	game := s.createSKU("game", 0, policy)
	want := []allocator.ReservationID{s.sellCart(s.sku, game)}
	filler, ordinary := s.sellPages(4)
	exchangeForPreorder := func() {
		s.mustApply(&allocator.Exchange{
			Key: s.nextKey(), ID: ordinary,
			Lines:        []allocator.Line{{SKU: game, Quantity: 1}},
			RemovedLines: []allocator.Line{{SKU: filler, Quantity: 1}},
		})
		want = append(want, ordinary)
	}
	filter := allocator.ReservationFilter{Preorders: allocator.PreordersWaiting, IncludeSold: true}
	for step, advance := range []func(){func() {}, s.purgeRecords, exchangeForPreorder, s.restart} {
		advance()
		if got, pagesRead := searchIDs(s.Freeze(), filter, 10); !slices.Equal(got, want) || pagesRead != len(want) {
			t.Errorf("step %d: the search finds %v in %d pages, want %v in one page each", step, got, pagesRead, want)
		}
	}
}

func TestCanceledSearchStops(t *testing.T) {
	s := newSearchFixture(t, format.Newest)
	s.sellTo("ann", "")
	s.sellPages(4)
	for _, advance := range []func(){func() {}, s.purgeRecords} {
		advance()
		checks := 0
		found, err := s.Freeze().SearchReservations(saleFilter("ann", "", 0), 10, func() error {
			checks++
			if checks >= 3 {
				return context.Canceled
			}
			return nil
		})
		if found != nil || !errors.Is(err, context.Canceled) || checks != 3 {
			t.Errorf("the search returns %v and %v after %d checks, want only the error of the third check", found, err, checks)
		}
	}
}
