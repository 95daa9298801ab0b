package raftfsm

import (
	"context"
	"errors"
	"io"
	"runtime"
	"testing"
	"testing/synctest"
	"time"
	"weak"

	"stockade/internal/testutil/simtime"
)

// startRestore starts to load a snapshot, and returns when the FSM waits for the first byte. Calling finish completes
// the load.
func startRestore(t *testing.T, m *testFSM, snapshot []byte) (finish func()) {
	content, sender := io.Pipe()
	result := make(chan error)
	go func() { result <- m.Restore(content) }()
	synctest.Wait()
	return func() {
		sender.Write(snapshot)
		sender.Close()
		if err := <-result; err != nil {
			t.Fatalf("Restore returned %v, want no error", err)
		}
	}
}

// TestOldStateIsFreedBeforeLoading includes a local snapshot that Raft has not started to write, whose view shares the
// memory of the old state.
func TestOldStateIsFreedBeforeLoading(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		m := fsmWithReservations(t, 2)
		local, err := m.Snapshot()
		if err != nil {
			t.Fatal(err)
		}
		defer local.Release()
		state, view := weak.Make(m.state), weak.Make(local.(*fsmSnapshot).view.Load())
		stateCtx := m.StateContext()

		finish := startRestore(t, m, snapshotOf(t, fsmWithReservations(t, 5)))
		runtime.GC()
		if state.Value() != nil || view.Value() != nil {
			t.Error("the old state or its view is reachable during the load, want both to be freed")
		}
		finish()

		if err := local.Persist(&memorySink{}); !errors.Is(err, ErrStateReplaced) {
			t.Errorf("Persist of the old state returned %v, want ErrStateReplaced", err)
		}
		if before, after := context.Cause(stateCtx), m.StateContext().Err(); !errors.Is(before, ErrStateReplaced) || after != nil {
			t.Errorf("the contexts of the old and the new state have the errors %v and %v, want ErrStateReplaced and nil", before, after)
		}
	})
}

func TestReadWaitsForLoadedState(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		m, newer := fsmWithReservations(t, 2), fsmWithReservations(t, 5)
		finish := startRestore(t, m, snapshotOf(t, newer))
		read := make(chan uint64, 1)
		go func() {
			hash, _ := m.hash()
			read <- hash
		}()
		synctest.Wait()
		if m.Progress().Index == 0 || len(m.Terms()) == 0 {
			t.Error("the FSM reports no progress or no terms during the load, want the earlier ones")
		}
		finish()
		if got, want := <-read, newer.Progress().StateHash; got != want {
			t.Errorf("Read saw the state hash %x, want that of the snapshot, %x", got, want)
		}
	})
}

// TestWaitsForStateEndWithTheirContext covers a load that has failed, after which there never is a state.
func TestWaitsForStateEndWithTheirContext(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		m := fsmWithReservations(t, 2)
		if m.Restore(io.NopCloser(io.MultiReader())) == nil {
			t.Fatal("Restore accepted an empty snapshot, want an error")
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		errs := map[string]error{
			"ReadContext":      m.ReadContext(ctx, nil),
			"a short ListSKUs": m.ListSKUs(ctx, true, nil),
			"a long ListSKUs":  m.ListSKUs(ctx, false, nil),
		}
		_, _, errs["Freeze"] = m.Freeze(ctx)
		_, _, errs["ReceiptEvents"] = m.ReceiptEvents(ctx, 0)
		_, errs["RestoreState"] = m.RestoreState(ctx)
		for name, err := range errs {
			if !errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("%s returned %v, want DeadlineExceeded", name, err)
			}
		}

		p, err := NewProposer(ProposerConfig{Raft: &fakeRaft{term: 1}, FSM: m.FSM, Limits: DefaultLimits(), ReturnWindow: 1})
		if err != nil {
			t.Fatal(err)
		}
		defer p.Close() // It must end the proposer's wait.
		p.mu.Lock()
		p.leading = true
		p.mu.Unlock()
		p.wakeUp()
		synctest.Wait()
	})
}
