package raftfsm

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/hashicorp/raft"

	"stockade/allocator"
	"stockade/allocator/ledger"
	"stockade/raftfsm/format"
)

// A shard takes over the state of a backup through its own log, so that its replicas agree on that
// as they do on everything else. Raft.Restore does not promise it: a leader that dies in the middle
// keeps a state that was never committed.
//
// The entries of a restore, in their order. After the head:
//
//	6   step       1 byte, see below
//	7   restore    8 bytes, its number: entries of another one are refused
//	15  part       4 bytes, the number of the part, from 0
//	19  content    of a part; or, to load them, the time of the restore (8 bytes)
const restoreHeaderLen = 19

const (
	// stepClose closes the shard: from here on it applies no commands. There must be nothing in it,
	// or only what came by a restore that did not end. What the same restore has loaded stays.
	stepClose = iota + 1
	// stepPart brings a part of a compressed snapshot.
	stepPart
	// stepLoad puts the state of that snapshot in place.
	stepLoad
	// stepOpen has the shard apply commands again.
	stepOpen
)

const (
	// restorePart is small enough for the entries that a replica keeps in memory, and for a
	// heartbeat to come between two.
	restorePart = 64 << 10
	// restoreWindow is how many parts are under way, so that they share syncs.
	restoreWindow = 16
)

// Errors of a Restore.
var (
	// ErrNotEmpty: there is stock in the shard, or a reservation.
	ErrNotEmpty = errors.New("the shard is not empty")
	// ErrRestoreReplaced: another restore has begun.
	ErrRestoreReplaced = errors.New("another restore has started")
	// errClosed is the response to commands while the shard is being restored.
	errClosed = errors.New("the shard is being restored")
)

// Restore brings a state into a shard through its leader. The methods are called in their order.
// An error may leave the shard closed; then the restore can be repeated, or another one can begin.
type Restore struct {
	Leader Applier
	Format format.Version   // of the entries
	Number uint64           // of the backup; not 0
	Now    allocator.Millis // log time: what happened until then is missing
}

// RestoreState is how far a restore is in a shard.
type RestoreState struct {
	Empty  bool   `json:"Empty"`  // there is no stock and no reservation
	Number uint64 `json:"Number"` // of the restore that has closed the shard; 0: it is open
	Loaded bool   `json:"Loaded"` // the state is that of the backup
}

// Close has the shard apply no more commands. It fails with ErrNotEmpty when something would be lost.
func (r Restore) Close() error { return r.do(stepClose) }

// Load replaces the state by that of a snapshot as WriteCompressed writes it.
func (r Restore) Load(snapshot io.Reader) error {
	var under []raft.ApplyFuture
	for part := uint32(0); ; part++ {
		b := make([]byte, restorePart)
		n, err := io.ReadFull(snapshot, b)
		if n > 0 {
			under = append(under, r.send(stepPart, part, b[:n]))
		}
		ended := errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF)
		for len(under) > 0 && (err != nil || len(under) == restoreWindow) {
			if err := stepDone(under[0]); err != nil {
				return err
			}
			under = under[1:]
		}
		if ended {
			return stepDone(r.send(stepLoad, 0, binary.LittleEndian.AppendUint64(nil, uint64(r.Now))))
		}
		if err != nil {
			return fmt.Errorf("read the snapshot: %w", err)
		}
	}
}

// Open has the shard apply commands again.
func (r Restore) Open() error { return r.do(stepOpen) }

func (r Restore) do(step byte) error { return stepDone(r.send(step, 0, nil)) }

func (r Restore) send(step byte, part uint32, content []byte) raft.ApplyFuture {
	b := appendHead(make([]byte, 0, restoreHeaderLen+len(content)), kindRestore, r.Format)
	b = append(b, step)
	b = binary.LittleEndian.AppendUint64(b, r.Number)
	b = binary.LittleEndian.AppendUint32(b, part)
	b = append(b, content...)
	return r.Leader.Apply(sealEntry(b), DefaultLimits().EnqueueTimeout)
}

// stepDone waits until an entry has been applied. Errors of Raft may mean that nobody knows.
func stepDone(f raft.ApplyFuture) error {
	if err := f.Error(); err != nil {
		return err
	}
	answer, ok := f.Response().(stepAnswer)
	if !ok {
		return errNoResult
	}
	return answer.err
}

// stepAnswer is the response to an entry of a restore.
type stepAnswer struct{ err error }

// Restoring reports whether the shard is closed for a restore.
func (f *FSM) Restoring() bool { return f.closed.Load() }

// RestoreState tells how far a restore is.
func (f *FSM) RestoreState() RestoreState {
	f.mu.RLock()
	defer f.mu.RUnlock()
	return RestoreState{Empty: empty(f.state), Number: f.restoring.number, Loaded: f.restoring.loaded}
}

// applyRestore applies an entry of a restore that checkEntry has verified. An error means that it is
// damaged all the same. The caller holds mu.
func (f *FSM) applyRestore(b []byte) (stepAnswer, error) {
	if len(b) < restoreHeaderLen {
		return stepAnswer{}, fmt.Errorf("%w: %d bytes is shorter than the %d-byte header", ErrEntryDamaged, len(b), restoreHeaderLen)
	}
	number, part := binary.LittleEndian.Uint64(b[7:]), binary.LittleEndian.Uint32(b[15:])
	state, err := f.restoring.step(f.state, b[6], number, part, b[restoreHeaderLen:])
	if err == nil {
		f.state = state
		f.split()
		f.cfg.Clock.Observe(state.Now(), false)
	}
	f.closed.Store(f.restoring.number != 0)
	return stepAnswer{err}, nil
}

// restoring is a restore under way. The zero value: there is none. Until it is loaded the state is
// empty.
type restoring struct {
	number uint64
	parts  [][]byte
	loaded bool
}

// step does what an entry asks for, and returns the state that the shard has then.
func (r *restoring) step(state *ledger.State, step byte, number uint64, part uint32, content []byte) (*ledger.State, error) {
	if step == stepClose {
		return r.begin(state, number)
	}
	switch {
	case step == stepOpen && r.number == 0:
		return state, nil // it is open already: whoever asked did not hear
	case r.number != number:
		return nil, ErrRestoreReplaced
	}
	switch step {
	case stepPart:
		if int(part) != len(r.parts) || r.loaded {
			return nil, fmt.Errorf("restore part %d arrived out of order, after %d parts", part, len(r.parts))
		}
		r.parts = append(r.parts, bytes.Clone(content)) // Raft's own may share memory with much else
	case stepLoad:
		if len(content) != 8 {
			return nil, errors.New("the restore has no timestamp")
		}
		return r.load(state, allocator.Millis(binary.LittleEndian.Uint64(content)))
	case stepOpen:
		*r = restoring{}
	default:
		return nil, fmt.Errorf("unknown restore step %d", step)
	}
	return state, nil
}

// begin begins a restore with an empty state, or goes on with it.
func (r *restoring) begin(state *ledger.State, number uint64) (*ledger.State, error) {
	switch {
	case r.number == 0 && !empty(state):
		return nil, ErrNotEmpty
	case r.number == number && r.loaded:
		return state, nil
	}
	*r = restoring{number: number}
	return ledger.New(state.Config())
}

// load returns the state whose parts have come.
func (r *restoring) load(old *ledger.State, at allocator.Millis) (*ledger.State, error) {
	parts := make([]io.Reader, len(r.parts))
	for i, part := range r.parts {
		parts[i] = bytes.NewReader(part)
	}
	r.parts = nil
	_, state, err := ReadCompressed(io.MultiReader(parts...))
	if err != nil {
		return nil, err
	}
	if want, got := old.Config(), state.Config(); !got.Fits(want) {
		return nil, fmt.Errorf("%w: its settings are %+v, but this shard's are %+v", ErrSnapshotForeign, got, want)
	}
	state.Restored(at)
	r.loaded = true
	return state, nil
}

// empty reports whether nothing would be lost with a state.
func empty(state *ledger.State) bool {
	stats := state.Stats()
	return stats.SKUs == 0 && stats.Records == 0
}
