package rounds

import (
	"sync"
	"time"
)

// PauseMeter measures the pauses of a continuous activity. It is safe for concurrent use.
type PauseMeter struct {
	mu           sync.Mutex
	lastProgress time.Time
	longestPause time.Duration
}

// RecordProgress ends the current pause.
func (m *PauseMeter) RecordProgress() {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.lastProgress.IsZero() {
		m.longestPause = max(m.longestPause, time.Since(m.lastProgress))
	}
	m.lastProgress = time.Now()
}

// LongestPause returns the longest pause, including the current one. Before the first progress, it returns the longest
// possible duration, because the length of that pause is unknown.
func (m *PauseMeter) LongestPause() time.Duration {
	m.mu.Lock()
	defer m.mu.Unlock()
	return max(m.longestPause, time.Since(m.lastProgress))
}
