package raftnet

import (
	"bytes"
	"reflect"
	"testing"

	"github.com/hashicorp/raft"

	"stockade/internal/testutil/fuzzing"
	"stockade/shard/transport/peernet"
)

var fromB = rpcHeader("b")

// sampleRequests pairs messages with the Raft requests to which they decode when they come from node b.
var sampleRequests = []struct {
	kind    peernet.Kind
	message peernet.Message
	command any
}{
	{peernet.KindAppendEntries, &appendEntriesMessage{Term: 3}, &raft.AppendEntriesRequest{RPCHeader: fromB, Term: 3}},
	{
		peernet.KindAppendEntries,
		&appendEntriesMessage{Term: 3, PrevLogEntry: 4, PrevLogTerm: 2, LeaderCommitIndex: 1 << 40, Entries: []*raft.Log{
			{Index: 5, Term: 3, Type: raft.LogConfiguration, Data: []byte("data"), Extensions: []byte("more")}, {Index: 6, Term: 3, Data: []byte("x")},
		}},
		&raft.AppendEntriesRequest{
			RPCHeader: fromB, Term: 3, PrevLogEntry: 4, PrevLogTerm: 2, LeaderCommitIndex: 1 << 40,
			Entries: []*raft.Log{
				{Index: 5, Term: 3, Type: raft.LogConfiguration, Data: []byte("data"), Extensions: []byte("more")}, {Index: 6, Term: 3, Data: []byte("x")},
			},
		},
	},
	{peernet.KindVote, voteRequest{7, 8, 9, flagSuccessOrLeadershipTransfer}, &raft.RequestVoteRequest{RPCHeader: fromB, Term: 7, LastLogIndex: 8, LastLogTerm: 9, LeadershipTransfer: true}},
	{peernet.KindPreVote, voteRequest{7, 8, 9, 0}, &raft.RequestPreVoteRequest{RPCHeader: fromB, Term: 7, LastLogIndex: 8, LastLogTerm: 9}},
	{peernet.KindTimeoutNow, peernet.Text(""), &raft.TimeoutNowRequest{RPCHeader: fromB}},
}

func TestRequestRoundTrip(t *testing.T) {
	for _, s := range sampleRequests {
		body := s.message.AppendTo(nil)
		if len(body) != s.message.Size() {
			t.Errorf("%T was encoded in %d bytes, want %d", s.command, len(body), s.message.Size())
		}
		got, err := decodeRequest(s.kind, body, fromB)
		if err != nil || !reflect.DeepEqual(got, s.command) {
			t.Errorf("got %+v, want %+v: %v", got, s.command, err)
		}
		for n := range body {
			if got, err := decodeRequest(s.kind, body[:n], fromB); err == nil && reflect.DeepEqual(got, s.command) {
				t.Errorf("%T was decoded from %d of %d bytes, want an error or a different request", s.command, n, len(body))
			}
		}
	}
}

func TestResponseRoundTrip(t *testing.T) {
	for _, a := range []response{{}, {1, 2, flagSuccessOrLeadershipTransfer}, {1 << 60, 1 << 50, flagSuccessOrLeadershipTransfer | flagNoBackoff}} {
		if got, err := decodeResponse(a.AppendTo(nil)); err != nil || got != a {
			t.Errorf("a round trip of %+v returned %+v, %v, want the same response", a, got, err)
		}
	}
}

// FuzzRequests decodes arbitrary bytes as requests and responses. False lengths must not allocate memory, and
// accepted input must equal its own encoding.
func FuzzRequests(f *testing.F) {
	for _, s := range sampleRequests {
		f.Add(byte(s.kind), s.message.AppendTo(nil))
	}
	f.Add(byte(peernet.KindResponse), response{1, 2, 3}.AppendTo(nil))
	f.Add(byte(peernet.KindInstallSnapshot), installSnapshotMessage{&raft.InstallSnapshotRequest{Term: 1, Size: 10, Configuration: []byte("c")}}.AppendTo(nil))
	f.Fuzz(func(t *testing.T, kind byte, body []byte) {
		var command any
		var err error
		// Each entry of 25 bytes becomes a raft.Log.
		fuzzing.CheckAllocationBound(t, body, 32, 4<<10, func() {
			switch k := peernet.Kind(kind); k {
			case peernet.KindResponse:
				command, err = decodeResponse(body)
			case peernet.KindInstallSnapshot:
				command, err = decodeInstallSnapshot(body, fromB)
			default:
				command, err = decodeRequest(k, body, fromB)
			}
		})
		if err != nil {
			return
		}
		var again []byte
		switch c := command.(type) {
		case response:
			again = c.AppendTo(nil)
		case *raft.AppendEntriesRequest:
			again = (*appendEntriesMessage)(c).AppendTo(nil)
		case *raft.InstallSnapshotRequest:
			again = installSnapshotMessage{c}.AppendTo(nil)
		default: // unknown flags of votes are dropped
			return
		}
		if !bytes.Equal(again, body) {
			t.Errorf("a round trip of %x returned %x, want the same bytes", body, again)
		}
	})
}
