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
type exchange struct {
	net.Conn
	in  *bufio.Reader
	out *bufio.Writer
}

const (
	// holdLimit is how long a node keeps a state for a backup, or a connection for a restore. A
	// partner that is gone is noticed within a minute: it is for one that hangs.
	holdLimit = time.Hour
	// maxSaid bounds a message: the largest has the transfer vectors of a shard.
	maxSaid = 1 << 20
)

// What an exchange can ask for.
type ask uint8

const (
	askFreeze ask = iota + 1 // freeze the shard's state, anew if there is one
	askSend                  // send the frozen state
	askState                 // tell how far a restore is in the shard
	askClose                 // the steps of raftfsm.Restore
	askLoad
	askOpen
	askSecret // change the cluster to this hash secret and these shards; of the leader of shard 0
	askAdopt  // go by this cluster from now on
)

// question is what the node that asks says.
type question struct {
	Ask    ask    `json:"Ask"`
	Number uint64 `json:"Number,omitempty"` // of the restore
	Secret []byte `json:"Secret,omitempty"`
	InUse  int    `json:"InUse,omitempty"` // with it, as the backup has them
	Split  bool   `json:"Split,omitempty"`
	// Cluster is a record of formation.Cluster.
	Cluster []byte `json:"Cluster,omitempty"`
}

// reply is the answer.
type reply struct {
	Reason  shardrpc.Reason      `json:"Reason"`          // not ReasonNone: the node does not lead the shard
	Leader  shardrpc.NodeID      `json:"Leader"`          // who does, if that is known
	Error   string               `json:"Error"`           // what went wrong
	Frozen  raftfsm.BackupOfOne  `json:"Frozen"`          // after askFreeze
	Split   bool                 `json:"Split,omitempty"` // the cluster was, as the node knows it
	Restore raftfsm.RestoreState `json:"Restore"`         // after what concerns a restore
	Cluster []byte               `json:"Cluster"`         // after askSecret
}

// orError is what went wrong: err if it is one, else what the other node says.
func (a reply) orError(err error) error {
	if err == nil && a.Error != "" {
		return errors.New(a.Error)
	}
	return err
}

func newExchange(c net.Conn) *exchange {
	return &exchange{c, bufio.NewReader(c), bufio.NewWriterSize(c, 64<<10)}
}

// say sends a message.
func (x *exchange) say(v any) error {
	b, err := json.Marshal(v)
	if err != nil {
		return err
	}
	w := raftfsm.NewBlockWriter(x.out)
	if _, err = w.Write(b); err == nil {
		err = w.Close()
	}
	if err != nil {
		return err
	}
	return x.out.Flush()
}

// hear waits for a message.
func (x *exchange) hear(v any) error {
	r := raftfsm.NewBlockReader(x.in)
	b, err := io.ReadAll(io.LimitReader(r, maxSaid))
	if err != nil {
		return err
	}
	return json.Unmarshal(b, v)
}

// ask asks a question and waits for the answer, until ctx ends. After an error the exchange is of no
// use any more.
func (x *exchange) ask(ctx context.Context, q question) (a reply, err error) {
	stop := context.AfterFunc(ctx, func() { _ = x.Close() })
	defer stop()
	if err = x.say(q); err == nil {
		err = x.hear(&a)
	}
	return a, err
}
