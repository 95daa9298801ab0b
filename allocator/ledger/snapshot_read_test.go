package ledger_test

import (
	"bytes"
	"flag"
	"runtime/debug"
	"testing"

	"stockade/allocator/ledger"
	"stockade/internal/testutil/heapsize"
	"stockade/internal/testutil/suite"
	"stockade/tests/harness/agedshop"
)

var benchOrders = flag.Int("orders", 500_000, "the number of orders in BenchmarkRestoreFullShop")

func fullShopSnapshot(t testing.TB, orders int) []byte {
	t.Helper()
	return encodeState(t, agedshop.Generate(t, agedshop.Config{Orders: orders}).Ledgers[0])
}

func encodeState(t testing.TB, state *ledger.State) []byte {
	t.Helper()
	var snapshot bytes.Buffer
	if _, err := state.Freeze().WriteTo(&snapshot); err != nil {
		t.Fatal(err)
	}
	return snapshot.Bytes()
}

func TestRestoreAllocatesLittleMoreThanTheState(t *testing.T) {
	snapshot := fullShopSnapshot(t, 20_000)
	var state *ledger.State
	var err error
	before := heapsize.Live()
	allocated := heapsize.AllocatedDuring(func() { state, err = ledger.Restore(bytes.NewReader(snapshot)) })
	if err != nil {
		t.Fatal(err)
	}
	live := heapsize.Live() - before
	if allocated > live+live/10 {
		t.Errorf("Restore allocated %d bytes for a state of %d bytes, want at most a tenth more", allocated, live)
	}
	if !bytes.Equal(encodeState(t, state), snapshot) {
		t.Error("the snapshot of the restored state differs from the original, want equal bytes")
	}
}

// BenchmarkRestoreFullShop loads the snapshot of a shop whose return window is full of shipped orders.
func BenchmarkRestoreFullShop(b *testing.B) {
	orders := *benchOrders
	if !suite.Includes(suite.Full) {
		orders = 10_000
	}
	snapshot := fullShopSnapshot(b, orders)
	b.SetBytes(int64(len(snapshot)))
	b.ReportAllocs()
	for b.Loop() {
		b.StopTimer()
		debug.FreeOSMemory() // A node that starts gets all of its memory from the operating system.
		b.StartTimer()
		if _, err := ledger.Restore(bytes.NewReader(snapshot)); err != nil {
			b.Fatal(err)
		}
	}
}
