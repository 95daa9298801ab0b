package history

import (
	"context"
	"sync"
	"time"
)

// These constants limit the two waits of CloseAuditLog, because the leaders of a stopping node move only afterward.
const (
	maxCloseWaitForChanges = 3 * time.Second
	maxCloseWaitForCopies  = 2 * time.Second
)

// changeGate tracks the requests that may still add an audit record.
type changeGate struct {
	mu       sync.Mutex
	isClosed bool
	running  sync.WaitGroup
}

// BeginChange admits a request that may add an audit record. The request must call end after AddAuditRecord, or when it
// knows that it needs no record. It returns false once CloseAuditLog has been called. A nil Recorder admits every request.
func (r *Recorder) BeginChange() (end func(), ok bool) {
	if r == nil {
		return func() {}, true
	}
	gate := &r.changes
	gate.mu.Lock()
	defer gate.mu.Unlock()
	if gate.isClosed {
		return nil, false
	}
	gate.running.Add(1)
	return gate.running.Done, true
}

// AddAuditRecord starts to store a record on all nodes, and does not wait. For a request that changes many SKUs, changes
// lists all of them, and is sorted in place. A nil Recorder does nothing, and returns nil.
func (r *Recorder) AddAuditRecord(record AuditRecord, changes ...SKUChange) *AuditWrite {
	if r == nil {
		return nil
	}
	return r.audit.add(record, splitSKUList(&record, changes))
}

// CloseAuditLog admits no further changes. It briefly waits for the running ones, and then for the copies of all
// records. It returns early when ctx ends. The caller must keep the connections to the nodes open until then.
func (r *Recorder) CloseAuditLog(ctx context.Context) {
	r.changes.mu.Lock()
	r.changes.isClosed = true
	r.changes.mu.Unlock()

	changesCtx, stopWaitingForChanges := context.WithTimeout(ctx, maxCloseWaitForChanges)
	go func() { // It ends with the last running request.
		r.changes.running.Wait()
		stopWaitingForChanges()
	}()
	<-changesCtx.Done()

	copiesCtx, cancel := context.WithTimeout(ctx, maxCloseWaitForCopies)
	defer cancel()
	r.audit.awaitIdle(copiesCtx)
}
