package ledger_test

import (
	"bytes"
	"encoding/binary"
	"runtime"
	"testing"

	"stockade/allocator"
	"stockade/allocator/ledger"
	"stockade/internal/testutil/agedshop"
	"stockade/internal/testutil/heapsize"
)

// A node that is sized by the manual starts to reject new SKUs when its data has grown by 31%. A view must cost less
// than that, even if returns change every page of orders while the view exists.
func TestViewCostsLittleWhileOldOrdersChange(t *testing.T) {
	const orders = 20_000
	original := fullShopSnapshot(t, orders)
	empty := heapsize.Live()
	state, err := ledger.Restore(bytes.NewReader(original))
	if err != nil {
		t.Fatal(err)
	}
	stateBytes := heapsize.Live() - empty
	view := state.Freeze()
	for order := 0; order < orders; order += 50 {
		found := view.SearchReservations(allocator.ReservationFilter{Reference: agedshop.Reference(order), IncludeSold: true}, 1)
		cmd := &allocator.Return{ID: found[0].ID, AllowPurged: true}
		binary.LittleEndian.PutUint64(cmd.Key[:], uint64(order+1))
		if result, err := state.Apply(cmd.AppendTo(nil), nil); err != nil || allocator.ResultCode(result) != allocator.CodeOK {
			t.Fatalf("the return of order %d has the result %x and the error %v, want success", order, result, err)
		}
	}
	withView := heapsize.Live()
	var frozen bytes.Buffer
	if _, err := view.WriteTo(&frozen); err != nil || !bytes.Equal(frozen.Bytes(), original) {
		t.Errorf("the view has changed (error: %v), want the state from before the returns", err)
	}
	percent := (withView - heapsize.Live()) * 100 / stateBytes
	t.Logf("the view keeps %d%% of the state's size alive", percent)
	if percent > 31 {
		t.Error("want at most 31%")
	}
	runtime.KeepAlive(state)
	runtime.KeepAlive(original)
}
