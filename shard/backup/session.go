package backup

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net"
	"time"

	"stockade/allocator"
	"stockade/raftfsm"
	"stockade/shard/shardrpc"
)

// session is a dedicated connection between the coordinator of a backup or restore and one node, which may be the
// coordinator itself. It carries JSON requests and responses, and snapshots. The node releases any state that it
// holds for the session when the connection closes.
type session struct {
	net.Conn
	in  *bufio.Reader
	out *bufio.Writer
}

const (
	// sessionTimeout limits how long a node serves one session. It protects against a coordinator that hangs. A
	// coordinator that has died is detected within two minutes anyway.
	sessionTimeout = time.Hour
	// maxMessageBytes limits the size of a JSON message. The largest message contains the transfer vector of a
	// shard.
	maxMessageBytes = 1 << 20
)

// op is the operation that a request asks for.
type op uint8

const (
	opFreeze          op = iota + 1 // Freeze the shard's state, replacing any frozen state.
	opSendSnapshot                  // Send the frozen state.
	opGetRestoreState               // Report the progress of a restore in the shard.
	opCloseShard                    // This and the next two are the steps of raftfsm.ShardRestore.
	opLoadShard
	opOpenShard
	opSetHashSecret // Set the hash secret and active shards. Sent to the leader of shard 0.
	opAdoptCluster  // Adopt the cluster configuration in the request.
	opFreezeCopy    // Like opFreeze, but for any replica that has a state in memory.
)

// request is a message from the coordinator.
type request struct {
	Op           op     `json:"Ask"`
	RestoreID    uint64 `json:"Number,omitempty"` // Identifies the restore.
	Secret       []byte `json:"Secret,omitempty"`
	AnchorShards int    `json:"InUse,omitempty"` // This field, the one before and the two after are for opSetHashSecret.
	WasSplit     bool   `json:"Split,omitempty"`
	SplitTo      int    `json:"SplitTo,omitempty"`
	// BackupAt is the result of raftfsm.BackupHeader.EarliestLogTime, for opSetHashSecret.
	BackupAt allocator.Millis `json:"BackupAt,omitzero"`
	// BackupEnd is the result of raftfsm.BackupHeader.LatestLogTime, for opSetHashSecret.
	BackupEnd allocator.Millis `json:"BackupEnd,omitzero"`
	// Tokens is raftfsm.BackupHeader.Tokens, for opSetHashSecret.
	Tokens []byte `json:"Tokens,omitempty"`
	// Cluster is an encoded clusterconfig.Cluster, for opAdoptCluster.
	Cluster []byte `json:"Cluster,omitempty"`
}

// response is a node's response to a request.
type response struct {
	UnavailableReason shardrpc.Reason         `json:"Reason"`            // Set if the node cannot serve as the shard's leader.
	Leader            shardrpc.NodeID         `json:"Leader"`            // The current leader, if known.
	Error             string                  `json:"Error"`             // Set if the operation failed.
	Frozen            raftfsm.ShardBackupInfo `json:"Frozen"`            // For opFreeze.
	WasSplit          bool                    `json:"Split,omitempty"`   // For opFreeze: the node knows that the cluster was split.
	SplitTo           int                     `json:"SplitTo,omitempty"` // For opFreeze: the number of active shards after a partial split.
	RestoreState      raftfsm.RestoreState    `json:"Restore"`           // For the operations of a restore.
	Cluster           []byte                  `json:"Cluster"`           // For opSetHashSecret: the new configuration.
	// Totals describes the shard's state, for the operations of a restore.
	Totals raftfsm.BackupTotals `json:"Totals"`
	// Copy describes the frozen state, for opFreezeCopy.
	Copy *CopyInfo `json:"Copy,omitempty"`
}

// callOrResponseError returns err if it is not nil, and otherwise the error in the response, if any.
func (r response) callOrResponseError(err error) error {
	if err == nil && r.Error != "" {
		return errors.New(r.Error)
	}
	return err
}

func newSession(c net.Conn) *session {
	return &session{c, bufio.NewReader(c), bufio.NewWriterSize(c, 64<<10)}
}

// send writes v as a JSON message and flushes it.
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

// receive reads the next JSON message into v.
func (s *session) receive(v any) error {
	r := raftfsm.NewBlockReader(s.in)
	b, err := io.ReadAll(io.LimitReader(r, maxMessageBytes))
	if err != nil {
		return err
	}
	return json.Unmarshal(b, v)
}

// call sends a request and waits for the response until ctx ends. After an error, the session is unusable.
func (s *session) call(ctx context.Context, req request) (resp response, err error) {
	stop := context.AfterFunc(ctx, func() { _ = s.Close() })
	defer stop()
	if err = s.send(req); err == nil {
		err = s.receive(&resp)
	}
	return resp, err
}
