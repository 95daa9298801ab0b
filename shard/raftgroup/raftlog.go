package raftgroup

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
)

// repeatPause is how long a message of Raft is held back after it was logged:
// Raft repeats some of them with every failed heartbeat.
const repeatPause = 10 * time.Second

// routine are Raft's errors that come with every node that is down, and with every new leader. Each
// shard repeats them for as long as that lasts; the node says it once.
var routine = map[string]bool{
	"failed to make requestVote RPC":            true,
	"failed to heartbeat to":                    true,
	"failed to appendEntries to":                true,
	"failed to pipeline appendEntries":          true,
	"failed to start pipeline replication to":   true,
	"peer has newer term, stopping replication": true,
}

// raftLog passes Raft's errors on to slog as warnings, and all else for debugging: its warnings are about
// elections and replicas that catch up. What is really wrong is decided and logged elsewhere.
type raftLog struct {
	log   *slog.Logger
	quiet atomic.Bool // the replica closes, and Raft takes the end of its transport for an error

	mu   sync.Mutex
	seen map[string]*repeated // by message, which are constants
}

// repeated is a message that was logged.
type repeated struct {
	at   time.Time
	held int // messages held back since
}

func newRaftLog(l *slog.Logger) *raftLog { return &raftLog{log: l, seen: make(map[string]*repeated)} }

// logger is what Raft logs with.
func (l *raftLog) logger() hclog.Logger {
	logger := hclog.NewInterceptLogger(&hclog.LoggerOptions{Level: hclog.Off, Output: io.Discard})
	logger.RegisterSink(l)
	return logger
}

// pass reports whether msg may be logged, and how many were held back before it.
func (l *raftLog) pass(msg string, now time.Time) (held int, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := l.seen[msg]
	if s == nil {
		l.seen[msg] = &repeated{at: now}
		return 0, true
	}
	if now.Sub(s.at) < repeatPause {
		s.held++
		return 0, false
	}
	held, s.held, s.at = s.held, 0, now
	return held, true
}

// Accept implements hclog.SinkAdapter.
func (l *raftLog) Accept(_ string, level hclog.Level, msg string, args ...any) {
	to := slog.LevelDebug
	if level == hclog.Error && !routine[msg] && !l.quiet.Load() {
		to = slog.LevelWarn
	}
	if level < hclog.Info || !l.log.Enabled(context.Background(), to) {
		return
	}
	held, ok := l.pass(msg, time.Now())
	if !ok {
		return
	}
	for i, a := range args {
		if f, ok := a.(hclog.Format); ok {
			args[i] = fmt.Sprintf(f[0].(string), f[1:]...)
		}
	}
	if held > 0 {
		args = append(args, "repeated", held)
	}
	l.log.Log(context.Background(), to, "raft: "+msg, args...)
}
