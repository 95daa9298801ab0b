package ledger_test

import (
	"bytes"
	"fmt"
	"testing"

	"stockade/allocator"
	"stockade/allocator/ledger"
)

func TestGuestLimitsFollowThePolicies(t *testing.T) {
	s := newFixture(t)
	expect := func(when string, wantCount int, wantSKU allocator.SKU) {
		t.Helper()
		if count, sku := s.GuestLimits(); count != wantCount || sku != wantSKU {
			t.Errorf("%s, GuestLimits returned %d and %q, want %d and %q", when, count, sku, wantCount, wantSKU)
		}
	}
	limited := allocator.Policy{MaxPerBuyer: 1}
	var skus []allocator.SKU
	for i := range 200 {
		skus = append(skus, s.createSKU(fmt.Sprint("sku", i), 1, allocator.Policy{}))
	}
	foreign := allocator.Message{Kind: allocator.MessageUnits, SKU: skuAnchoredAt("foreign", 1), Quantity: 1, Policy: limited}
	s.mustApply(&allocator.TransferIn{From: 1, FirstSeq: 1, Messages: []allocator.Message{foreign}})
	expect("with only another anchor's limit", 0, "")

	for _, i := range []int{150, 3, 199, 3} {
		s.mustApply(&allocator.PutSKU{SKU: skus[i], Policy: limited})
	}
	expect("with three limits", 3, skus[3])
	s.mustApply(&allocator.PutSKU{SKU: skus[3], Policy: allocator.Policy{MaxPerBuyer: 1, BuyerRequired: true}})
	expect("after requiring a buyer", 2, skus[150])
	s.mustApply(&allocator.SetPaused{SKU: skus[150], Paused: true})
	s.mustApply(&allocator.DeleteSKU{SKU: skus[150]})
	expect("after a deletion", 1, skus[199])
	restored, err := ledger.Restore(bytes.NewReader(snapshotBytes(t, s.Freeze())))
	if err != nil {
		t.Fatal(err)
	}
	s.State = restored
	expect("after a restart", 1, skus[199])
	s.mustApply(&allocator.PutSKU{SKU: skus[199]})
	expect("after removing the last limit", 0, "")
}
