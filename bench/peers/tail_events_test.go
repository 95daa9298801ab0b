package peers

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"
)

// eventPollInterval limits the accuracy of the times of events.
const eventPollInterval = 50 * time.Millisecond

// event is a step of a server's background work.
type event struct {
	at   time.Time
	text string
}

// eventLog collects events. It is safe for concurrent use.
type eventLog struct {
	mu     sync.Mutex
	events []event
}

func (l *eventLog) add(at time.Time, text string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.events = append(l.events, event{at, text})
}

// during returns the events of a period, in the order of their times.
func (l *eventLog) during(p period) []event {
	l.mu.Lock()
	defer l.mu.Unlock()
	events := slices.DeleteFunc(slices.Clone(l.events), func(e event) bool { return !p.contains(e.at) })
	slices.SortStableFunc(events, func(a, b event) int { return a.at.Compare(b.at) })
	return events
}

// find returns the time of the first event since start that has the given text.
func (l *eventLog) find(start time.Time, text string) (at time.Time, found bool) {
	for _, e := range l.during(period{start, time.Now()}) {
		if e.text == text {
			return e.at, true
		}
	}
	return time.Time{}, false
}

// observation is something that a server has at the moment, such as a file. Its first appearance is an event.
type observation struct {
	event string
	key   string // It distinguishes the observations that have the same event.
}

// watchEvents polls observe until the test ends. The results of the first call are not events.
func (b *benchmark) watchEvents(observe func() []observation) *eventLog {
	log := new(eventLog)
	seen := make(map[observation]bool)
	for _, o := range observe() {
		seen[o] = true
	}
	b.repeat(eventPollInterval, func(context.Context) {
		for _, o := range observe() {
			if !seen[o] {
				seen[o] = true
				log.add(time.Now(), o.event)
			}
		}
	})
	return log
}

// repeat calls f at an interval, until the test ends.
func (b *benchmark) repeat(interval time.Duration, f func(context.Context)) {
	var running sync.WaitGroup
	running.Go(func() {
		tick := time.NewTicker(interval)
		defer tick.Stop()
		for {
			select {
			case <-b.Context().Done():
				return
			case <-tick.C:
				f(b.Context())
			}
		}
	})
	b.Cleanup(running.Wait)
}

// filesIn returns the paths of the entries of a directory. A server that has no such directory yet has no entries.
func filesIn(dir ...string) (paths []string) {
	entries, _ := os.ReadDir(filepath.Join(dir...))
	for _, entry := range entries {
		paths = append(paths, filepath.Join(filepath.Join(dir...), entry.Name()))
	}
	return paths
}

// addLargeSyncs adds the syncs that the simulated disks have logged.
func (b *benchmark) addLargeSyncs(log *eventLog, s *Servers) {
	lines, err := os.ReadFile(s.syncLogPath())
	b.must(err)
	for line := range bytes.Lines(lines) {
		var at, size int64
		var path string
		if n, err := fmt.Sscan(string(line), &at, &size, &path); n < 2 {
			b.Fatalf("read the large sync %q: %v", line, err)
		}
		log.add(time.Unix(0, at), fmt.Sprintf("sync of %.1f MB: %s", float64(size)/1e6, strings.TrimPrefix(path, s.dataDir(""))))
	}
}
