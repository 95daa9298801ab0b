package ledger_test

import (
	"bytes"
	"encoding/binary"
	"runtime"
	"testing"

	"stockade/allocator"
	"stockade/allocator/ledger"
	"stockade/internal/testutil/heapsize"
	"stockade/tests/harness/ledgertest"
)

func orderKey(kind byte, order int) allocator.Key {
	key := allocator.Key{kind}
	binary.LittleEndian.PutUint64(key[8:], uint64(order))
	return key
}

func applyOK(t *testing.T, state *ledger.State, cmd allocator.Command) (result allocator.Result) {
	t.Helper()
	encoded, err := state.Apply(cmd.AppendTo(nil), nil)
	if err == nil {
		err = allocator.DecodeResult(encoded, &result)
	}
	if err != nil || result.Code != allocator.CodeOK {
		t.Fatalf("%T returned %v and the error %v, want success", cmd, result.Code, err)
	}
	return result
}

// shippedOrdersSnapshot returns a state whose pages are full of receipts, as in a large shop. The pages of a small
// generated shop have only a few orders each.
func shippedOrdersSnapshot(t *testing.T, orders int) (snapshot []byte, ids []allocator.ReservationID) {
	t.Helper()
	state := ledgertest.New(t, ledger.Config{Shards: 1})
	advanceTime := func() {
		if err := state.BeginBatch(state.LogTime() + allocator.DefaultRetention); err != nil {
			t.Fatal(err)
		}
	}
	advanceTime()
	applyOK(t, state, &allocator.SetReturnWindow{Window: allocator.MaxReturnWindow})
	applyOK(t, state, &allocator.PutSKU{SKU: "mug", HasOnHand: true, OnHand: allocator.Quantity(orders)})
	for order := range orders {
		reserve := &allocator.Reserve{Key: orderKey('o', order), Lines: []allocator.Line{{SKU: "mug", Quantity: 1}}}
		id := applyOK(t, state, reserve).Reservation.ID
		applyOK(t, state, &allocator.Confirm{ID: id})
		applyOK(t, state, &allocator.Ship{Key: orderKey('s', order), ID: id})
		ids = append(ids, id)
	}
	for state.Stats().Records > 0 {
		advanceTime()
	}
	return encodeState(t, state), ids
}

// A node that is sized by the manual starts to reject new SKUs when its data has grown by 31%. A view must cost less
// than that, even if returns change every page of orders while the view exists.
func TestViewCostsLittleWhileOldOrdersChange(t *testing.T) {
	const orders = 20_000
	original, ids := shippedOrdersSnapshot(t, orders)
	empty := heapsize.Live()
	state, err := ledger.Restore(bytes.NewReader(original))
	if err != nil {
		t.Fatal(err)
	}
	stateBytes := heapsize.Live() - empty
	view := state.Freeze()
	for order := 0; order < orders; order += 50 {
		applyOK(t, state, &allocator.Return{Key: orderKey('r', order), ID: ids[order], AllowPurged: true, From: allocator.FromShipped})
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
