package ledger

import (
	"testing"

	"stockade/allocator"
)

// TestRecreatedSKUIsFoundInOneProbe deletes and recreates a SKU many times. The deleted incarnations must not slow
// down the lookup of the name.
func TestRecreatedSKUIsFoundInOneProbe(t *testing.T) {
	s := newTestState(t, Config{Shards: 1})
	do := func(c allocator.Command) {
		out, err := s.Apply(c.AppendTo(nil), nil)
		if err != nil || allocator.ResultCode(out) != allocator.CodeOK {
			t.Fatalf("%T returned %v and the error %v, want success", c, allocator.ResultCode(out), err)
		}
	}
	for i := range allocator.Millis(2000) {
		if err := s.BeginBatch(i + 1); err != nil {
			t.Fatal(err)
		}
		do(&allocator.PutSKU{SKU: "drop", HasOnHand: true})
		do(&allocator.SetPaused{SKU: "drop", Paused: true})
		do(&allocator.DeleteSKU{SKU: "drop"})
	}
	do(&allocator.PutSKU{SKU: "drop", HasOnHand: true})
	probes := 0
	for p := s.stock.byName.Probe(hashSKU("drop")); ; probes++ {
		if _, ok := p.Next(); !ok {
			break
		}
	}
	if probes != 1 {
		t.Errorf("the lookup probes %d buckets, want 1", probes)
	}
	if err := s.CheckInvariants(); err != nil {
		t.Error(err)
	}
}
