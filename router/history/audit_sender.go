package history

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"stockade/shard/shardrpc"
)

const (
	// auditCopiesToAwait is the number of nodes that should have a record before its change is acknowledged.
	auditCopiesToAwait = 2
	// maxAuditWait limits how long a response waits for those copies. An erasure can block the stores of all nodes at once.
	maxAuditWait = time.Second
	// auditBatchTimeout is how long a node may take to store one batch. A record waits for at most one earlier batch.
	auditBatchTimeout = 10 * time.Second
	// maxAuditBacklogBytes limits the records that wait for one node. The node misses any further records.
	maxAuditBacklogBytes = 32 << 20
	// auditRecordOverheadBytes estimates the size of a record without its documents and its SKU list.
	auditRecordOverheadBytes = 300
)

// AuditWrite is an audit record on its way to the nodes.
type AuditWrite struct {
	sender  *auditSender
	record  AuditRecord
	parts   []SKUListPart
	settled chan struct{} // It is closed when enough nodes have the record, or no node is left to wait for.

	// auditSender.mu guards these fields.
	wantedCopies, storedCopies, pendingCopies int
}

// Wait returns once two nodes have stored the record, or all nodes that still can. It returns earlier when ctx ends, or
// after maxAuditWait. The other nodes get their copies in any case. A nil AuditWrite returns at once.
func (w *AuditWrite) Wait(ctx context.Context) {
	// A request with an unknown outcome has usually reached its deadline, and acknowledges nothing.
	if w != nil && !w.awaitSettled(ctx) && w.record.UnknownOutcomeAttemptKey == "" {
		w.sender.failures.late.Inc()
		w.log(slog.LevelWarn, "responding before the audit log entry has its copies, because the nodes are slow")
	}
}

// awaitSettled waits for at most maxAuditWait, and reports whether the write is settled.
func (w *AuditWrite) awaitSettled(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, maxAuditWait)
	defer cancel()
	select {
	case <-w.settled:
	case <-ctx.Done():
	}
	w.sender.mu.Lock()
	defer w.sender.mu.Unlock()
	return w.isSettled()
}

func (w *AuditWrite) isSettled() bool {
	return w.storedCopies >= w.wantedCopies || w.pendingCopies == 0
}

// settle ends the wait for the record, and reports any copies that it will never get.
func (w *AuditWrite) settle() {
	switch {
	case w.record.isAboutConnection(): // A node that is cut off reports all others as down.
	case w.storedCopies == 0:
		w.sender.failures.lost.Inc()
		w.log(slog.LevelError, "the audit log entry is lost, because no node has acknowledged it")
	case w.storedCopies < w.wantedCopies:
		w.sender.failures.oneCopy.Inc()
		w.log(slog.LevelWarn, "the audit log entry has only one copy, because the other nodes have not acknowledged it")
	}
	close(w.settled)
}

func (w *AuditWrite) log(level slog.Level, message string) {
	w.sender.log.Log(context.Background(), level, message, "operation", w.record.Op, "request_id", w.record.ID)
}

func (w *AuditWrite) estimateBytes() int {
	size := auditRecordOverheadBytes + len(w.record.Before) + len(w.record.After) + len(w.record.Detail)
	for i := range w.parts {
		size += len(w.parts[i].Data)
	}
	return size
}

// auditSender sends the audit records of a process to all nodes. It has at most one request in flight to each node, so
// that concurrent records share a commit, and a slow node occupies only one connection.
//
// A node that fails a request misses that request's records. A retry could reach the node after a restart, when the
// node no longer knows which buyers it has just erased.
type auditSender struct {
	nodes    func() map[shardrpc.NodeID]shardrpc.Node
	log      *slog.Logger
	failures auditFailures

	mu       sync.Mutex
	backlogs map[shardrpc.NodeID]*auditBacklog // A node has an entry while a goroutine sends to it.
	newest   *AuditWrite
	idle     chan struct{} // It is closed when the last entry of backlogs is deleted.
}

// auditBacklog holds the records that wait for the request in flight to one node, oldest first.
type auditBacklog struct {
	writes []*AuditWrite
	bytes  int
}

func newAuditSender(cfg *Config) *auditSender {
	return &auditSender{
		nodes:    cfg.Nodes,
		log:      cfg.Log,
		failures: newAuditFailures(),
		backlogs: make(map[shardrpc.NodeID]*auditBacklog),
	}
}

// add starts to send a record and its SKU list to all nodes.
func (s *auditSender) add(record AuditRecord, parts []SKUListPart) *AuditWrite {
	nodes := s.nodes()
	write := &AuditWrite{
		sender: s, record: record, parts: parts, settled: make(chan struct{}), wantedCopies: min(auditCopiesToAwait, len(nodes)),
	}
	size := write.estimateBytes()

	s.mu.Lock()
	defer s.mu.Unlock()
	s.newest = write
	for id, node := range nodes {
		backlog := s.backlogOf(id, node)
		if backlog.bytes < maxAuditBacklogBytes {
			backlog.writes = append(backlog.writes, write)
			backlog.bytes += size
			write.pendingCopies++
		}
	}
	if write.pendingCopies == 0 {
		write.settle()
	}
	return write
}

// backlogOf returns the backlog of a node, and starts its goroutine if necessary. The caller must hold mu.
func (s *auditSender) backlogOf(id shardrpc.NodeID, node shardrpc.Node) *auditBacklog {
	if s.backlogs[id] == nil {
		if len(s.backlogs) == 0 {
			s.idle = make(chan struct{})
		}
		s.backlogs[id] = new(auditBacklog)
		go s.sendBacklog(id, node)
	}
	return s.backlogs[id]
}

// sendBacklog sends batches to a node. It returns when the backlog is empty.
func (s *auditSender) sendBacklog(id shardrpc.NodeID, node shardrpc.Node) {
	for writes := s.takeBacklog(id); len(writes) > 0; writes = s.takeBacklog(id) {
		err := storeOnNode(node, writes)
		s.noteResult(writes, err == nil)
	}
}

// takeBacklog removes and returns the records that wait for a node. If there are none, it deletes the backlog.
func (s *auditSender) takeBacklog(id shardrpc.NodeID) []*AuditWrite {
	s.mu.Lock()
	defer s.mu.Unlock()
	writes := s.backlogs[id].writes
	*s.backlogs[id] = auditBacklog{}
	if len(writes) == 0 {
		delete(s.backlogs, id)
		if len(s.backlogs) == 0 {
			close(s.idle)
		}
	}
	return writes
}

// storeOnNode sends records to a node, in as few requests as their size allows.
func storeOnNode(node shardrpc.Node, writes []*AuditWrite) error {
	ctx, cancel := context.WithTimeout(context.Background(), auditBatchTimeout)
	defer cancel()
	var batch Batch
	for _, write := range writes {
		batch.AuditRecords = append(batch.AuditRecords, write.record)
		batch.SKUListParts = append(batch.SKUListParts, write.parts...)
	}
	for _, request := range batch.encodeRequests() {
		if _, err := node.CallSalesHistory(ctx, request); err != nil {
			return err
		}
	}
	return nil
}

// noteResult records whether a node has stored a batch.
func (s *auditSender) noteResult(writes []*AuditWrite, wasStored bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, write := range writes {
		wasSettled := write.isSettled()
		write.pendingCopies--
		if wasStored {
			write.storedCopies++
		}
		if !wasSettled && write.isSettled() {
			write.settle()
		}
	}
}

// awaitEarlierRecords waits like AuditWrite.Wait for all records so far. Each node gets them in order.
func (s *auditSender) awaitEarlierRecords(ctx context.Context) {
	s.mu.Lock()
	newest := s.newest
	s.mu.Unlock()
	if newest != nil {
		newest.awaitSettled(ctx)
	}
}

// awaitIdle waits until no record is on its way to any node, or until ctx ends.
func (s *auditSender) awaitIdle(ctx context.Context) {
	s.mu.Lock()
	idle := s.idle
	s.mu.Unlock()
	if idle == nil {
		return
	}
	select {
	case <-idle:
	case <-ctx.Done():
	}
}
