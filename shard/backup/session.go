package backup

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net"
	"time"

	"stockade/raftfsm"
	"stockade/shard/shardrpc"
)

// An exchange is what two nodes say to each other for a backup or a restore, on a connection of its
// own: questions and answers in JSON, and snapshots. Both ends are in one process when a node asks
// itself. What a node holds for the other ends with the connection.
type session struct {
	net.Conn
	in  *bufio.Reader
	out *bufio.Writer
}

const (
	// sessionTimeout is how long a node keeps a state for a backup, or a connection for a restore. A
	// partner that is gone is noticed within a minute: it is for one that hangs.
	sessionTimeout = time.Hour
	// maxMessageBytes bounds a message: the largest has the transfer vectors of a shard.
	maxMessageBytes = 1 << 20
)

// What an exchange can ask for.
type op uint8

const (
	opFreeze       op = iota + 1 // freeze the shard's state, anew if there is one
	opSendSnapshot               // send the frozen state
	opRestoreState               // tell how far a restore is in the shard
	opCloseShard                 // the steps of raftfsm.Restore
	opLoadShard
	opOpenShard
	opSetSecret    // change the cluster to this hash secret and these shards; of the leader of shard 0
	opAdoptCluster // go by this cluster from now on
)

// request is what the node that asks says.
type request struct {
	Ask    op     `json:"Ask"`
	Number uint64 `json:"Number,omitempty"` // of the restore
	Secret []byte `json:"Secret,omitempty"`
	InUse  int    `json:"InUse,omitempty"` // with it, as the backup has them
	Split  bool   `json:"Split,omitempty"`
	// Cluster is a record of formation.Cluster.
	Cluster []byte `json:"Cluster,omitempty"`
}

// response is the answer.
type response struct {
	Reason  shardrpc.Reason      `json:"Reason"`          // not ReasonNone: the node does not lead the shard
	Leader  shardrpc.NodeID      `json:"Leader"`          // who does, if that is known
	Error   string               `json:"Error"`           // what went wrong
	Frozen  raftfsm.BackupOfOne  `json:"Frozen"`          // after opFreeze
	Split   bool                 `json:"Split,omitempty"` // the cluster was, as the node knows it
	Restore raftfsm.RestoreState `json:"Restore"`         // after what concerns a restore
	Cluster []byte               `json:"Cluster"`         // after opSetSecret
}

// combinedError is what went wrong: err if it is one, else what the other node says.
func (r response) combinedError(err error) error {
	if err == nil && r.Error != "" {
		return errors.New(r.Error)
	}
	return err
}

func newSession(c net.Conn) *session {
	return &session{c, bufio.NewReader(c), bufio.NewWriterSize(c, 64<<10)}
}

// send sends a message.
func (s *session) send(v any) error {
	b, err := json.Marshal(v)
	if err != nil {
		return err
	}
	w := raftfsm.NewBlockWriter(s.out)
	if _, err = w.Write(b); err == nil {
		err = w.Close()
	}
	if err != nil {
		return err
	}
	return s.out.Flush()
}

// receive waits for a message.
func (s *session) receive(v any) error {
	r := raftfsm.NewBlockReader(s.in)
	b, err := io.ReadAll(io.LimitReader(r, maxMessageBytes))
	if err != nil {
		return err
	}
	return json.Unmarshal(b, v)
}

// call asks a question and waits for the answer, until ctx ends. After an error the exchange is of no
// use any more.
func (s *session) call(ctx context.Context, req request) (resp response, err error) {
	stop := context.AfterFunc(ctx, func() { _ = s.Close() })
	defer stop()
	if err = s.send(req); err == nil {
		err = s.receive(&resp)
	}
	return resp, err
}
