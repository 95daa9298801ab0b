package ledger_test

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"testing"

	"stockade/allocator"
	"stockade/allocator/ledger"
)

func TestGroupSpellingsFollowThePolicies(t *testing.T) {
	s := newFixture(t)
	expect := func(when, want string) {
		t.Helper()
		byName := func(a, b ledger.GroupSize) int { return cmp.Compare(a.Name, b.Name) }
		if got := fmt.Sprint(slices.SortedFunc(slices.Values(s.SpellingsOfLimitGroup("tEE")), byName)); got != want {
			t.Errorf("%s, the spellings are %s, want %s", when, got, want)
		}
	}
	inGroup := func(name string) allocator.Policy {
		return allocator.Policy{MaxPerBuyer: 1, LimitGroup: allocator.NewLimitGroup(name)}
	}
	foreign := allocator.Message{Kind: allocator.MessageUnits, SKU: skuAnchoredAt("foreign", 1), Quantity: 1, Policy: inGroup("Tee")}
	s.mustApply(&allocator.TransferIn{From: 1, FirstSeq: 1, Messages: []allocator.Message{foreign}})
	expect("with only another anchor's SKU", "[]")

	small, large := s.createSKU("small", 1, inGroup("tee")), s.createSKU("large", 1, inGroup("tee"))
	s.createSKU("cap", 1, inGroup("cap"))
	expect("with two sizes", "[{tee 2}]")
	s.mustApply(&allocator.PutSKU{SKU: large, Policy: inGroup("TEE")})
	expect("after a change of one", "[{TEE 1} {tee 1}]")
	s.mustApply(&allocator.SetPaused{SKU: small, Paused: true})
	s.mustApply(&allocator.DeleteSKU{SKU: small})
	expect("after a deletion", "[{TEE 1}]")
	restored, err := ledger.Restore(bytes.NewReader(snapshotBytes(t, s.Freeze())))
	if err != nil {
		t.Fatal(err)
	}
	s.State = restored
	expect("after a restart", "[{TEE 1}]")
	s.mustApply(&allocator.PutSKU{SKU: large})
	expect("after the last SKU has left", "[]")
}
