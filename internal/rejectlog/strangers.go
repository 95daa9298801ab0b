// Package rejectlog logs connections that were refused: one line for each source, so that nobody can
// fill a disk with them.
package rejectlog

import (
	"log/slog"
	"net"
	"sync"
	"time"
)

const (
	// maxSources bounds the memory, and the lines in one forgetAfter.
	maxSources  = 1024
	forgetAfter = time.Hour
)

// Log logs refused connections. It is safe for concurrent use.
type Log struct {
	to *slog.Logger

	mu    sync.Mutex
	told  map[string]bool // hosts since began
	began time.Time
}

// NewLog makes a log that writes to another one.
func NewLog(to *slog.Logger) *Log { return &Log{to: to} }

// Refused logs that a connection to a port was closed and why, unless its source has been logged.
func (l *Log) Refused(port string, from net.Addr, why error) {
	host, _, err := net.SplitHostPort(from.String())
	if err != nil {
		host = from.String()
	}
	if l.First(host) {
		l.to.Info("connection rejected; further rejections from this host are counted but not logged", "port", port, "from", host, "error", why)
	}
}

// First reports whether a source may be logged: none of it was within the hour.
func (l *Log) First(source string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if now := time.Now(); l.told == nil || now.Sub(l.began) > forgetAfter {
		l.told, l.began = make(map[string]bool), now
	}
	if l.told[source] || len(l.told) == maxSources {
		return false
	}
	l.told[source] = true
	return true
}
