package ledger

import (
	"testing"

	"stockade/allocator"
)

func TestPreviewValidatesBundles(t *testing.T) {
	c := newTestShard(t)
	policy := allocator.Policy{IsBundle: true, MaxPerReservation: 1, SaleEnds: 5000}
	c.mustApply(&allocator.PutSKU{SKU: "set", Policy: policy})
	for _, tc := range []struct {
		bundle allocator.Line
		now    allocator.Millis
		want   allocator.Code
	}{
		{allocator.Line{SKU: "set", Quantity: 1}, 4999, allocator.CodeOK},
		{allocator.Line{SKU: "set", Quantity: 1}, 5000, allocator.CodeSaleNotOpen},
		{allocator.Line{SKU: "set", Quantity: 2}, 4999, allocator.CodeQuantityLimitExceeded},
		{allocator.Line{SKU: "unknown", Quantity: 1}, 4999, allocator.CodeSKUNotFound},
	} {
		bundles := []allocator.Line{tc.bundle}
		cmd := &allocator.Reserve{Key: c.nextKey(), Lines: []allocator.Line{{SKU: "a", Quantity: 1}}, Bundles: bundles}
		var p Preview
		if !p.DecodeReserve(cmd.AppendTo(nil)) {
			t.Fatal("the command is invalid")
		}
		expectLines(t, "bundles", p.Bundles(), bundles)
		if got := p.Predict(c.State, tc.now).Code; got != tc.want {
			t.Errorf("%v at %d: predicted %v, want %v", tc.bundle, tc.now, got, tc.want)
		}
	}
}
