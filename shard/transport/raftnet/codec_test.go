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

// samples are requests as they arrive from b.
var samples = []struct {
	kind    peernet.Kind
	message peernet.Message
	command any
}{
	{peernet.KindAppend, &appendRequest{Term: 3}, &raft.AppendEntriesRequest{RPCHeader: fromB, Term: 3}},
	{
		peernet.KindAppend,
		&appendRequest{Term: 3, PrevLogEntry: 4, PrevLogTerm: 2, LeaderCommitIndex: 1 << 40, Entries: []*raft.Log{
			{Index: 5, Term: 3, Type: raft.LogConfiguration, Data: []byte("data"), Extensions: []byte("more")}, {Index: 6, Term: 3, Data: []byte("x")},
		}},
		&raft.AppendEntriesRequest{
			RPCHeader: fromB, Term: 3, PrevLogEntry: 4, PrevLogTerm: 2, LeaderCommitIndex: 1 << 40,
			Entries: []*raft.Log{
				{Index: 5, Term: 3, Type: raft.LogConfiguration, Data: []byte("data"), Extensions: []byte("more")}, {Index: 6, Term: 3, Data: []byte("x")},
			},
		},
	},
	{peernet.KindVote, voteRequest{7, 8, 9, flagYes}, &raft.RequestVoteRequest{RPCHeader: fromB, Term: 7, LastLogIndex: 8, LastLogTerm: 9, LeadershipTransfer: true}},
	{peernet.KindPreVote, voteRequest{7, 8, 9, 0}, &raft.RequestPreVoteRequest{RPCHeader: fromB, Term: 7, LastLogIndex: 8, LastLogTerm: 9}},
	{peernet.KindTakeOver, peernet.Text(""), &raft.TimeoutNowRequest{RPCHeader: fromB}},
}

func TestRequestsArriveAsTheyWere(t *testing.T) {
	for _, s := range samples {
		body := s.message.AppendTo(nil)
		if len(body) != s.message.Size() {
			t.Errorf("%T has %d bytes, not %d", s.command, len(body), s.message.Size())
		}
		got, err := decodeRequest(s.kind, body, fromB)
		if err != nil || !reflect.DeepEqual(got, s.command) {
			t.Errorf("got %+v, want %+v: %v", got, s.command, err)
		}
		for n := range body {
			if got, err := decodeRequest(s.kind, body[:n], fromB); err == nil && reflect.DeepEqual(got, s.command) {
				t.Errorf("%T: %d of %d bytes are enough", s.command, n, len(body))
			}
		}
	}
}

func TestAnswersArriveAsTheyWere(t *testing.T) {
	for _, a := range []response{{}, {1, 2, flagYes}, {1 << 60, 1 << 50, flagYes | flagNoBackoff}} {
		if got, err := decodeResponse(a.AppendTo(nil)); err != nil || got != a {
			t.Errorf("%+v became %+v: %v", a, got, err)
		}
	}
}

// FuzzRequests decodes arbitrary bytes as requests and answers. False lengths
// must not allocate memory, and accepted input must equal its own encoding.
func FuzzRequests(f *testing.F) {
	for _, s := range samples {
		f.Add(byte(s.kind), s.message.AppendTo(nil))
	}
	f.Add(byte(peernet.KindAnswer), response{1, 2, 3}.AppendTo(nil))
	f.Add(byte(peernet.KindInstall), installRequest{&raft.InstallSnapshotRequest{Term: 1, Size: 10, Configuration: []byte("c")}}.AppendTo(nil))
	f.Fuzz(func(t *testing.T, kind byte, body []byte) {
		var command any
		var err error
		// An entry of 25 bytes is a raft.Log.
		fuzzing.InProportion(t, body, 32, 4<<10, func() {
			switch k := peernet.Kind(kind); k {
			case peernet.KindAnswer:
				command, err = decodeResponse(body)
			case peernet.KindInstall:
				command, err = decodeInstall(body, fromB)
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
			again = (*appendRequest)(c).AppendTo(nil)
		case *raft.InstallSnapshotRequest:
			again = installRequest{c}.AppendTo(nil)
		default: // unknown flags of votes are dropped
			return
		}
		if !bytes.Equal(again, body) {
			t.Errorf("%x became %x", body, again)
		}
	})
}
