package history

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"stockade/raftfsm/events"
	"stockade/router/api"
	"stockade/shard/shardrpc"
)

func openStore(t *testing.T, dir string) *Store {
	t.Helper()
	s, err := OpenStore(dir, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// storedRows returns the response of one node to a query.
func (s *Store) storedRows(query *RowQuery) (map[string][]Row, error) {
	var decoded response
	encoded, err := s.HandleRequest(context.Background(), encodeMessage(request{Rows: query}))
	if err == nil {
		err = decodeMessage(encoded, &decoded)
	}
	return decoded.Rows, err
}

// mergedRows returns the rows from all nodes, and the nodes that did not respond.
func (r *Recorder) mergedRows(ctx context.Context, query RowQuery) (map[string][]Row, []string) {
	rows, missing, _ := r.queryRows(ctx, query, func(int64) error { return nil })
	return rows, missing.Unreachable
}

// TestStore writes rows for two seconds, adds to them, and reopens the store. The rows must be compacted to a
// minute after a day, and deleted after 60 days.
func TestStore(t *testing.T) {
	dir := t.TempDir()
	s := openStore(t, dir)
	const at = 7200
	key := Key{SKU: "hat", Source: "0"}
	for _, rows := range [][]Row{{{At: at, Reserved: 3}, {At: at + 5, Sold: 1, Stock: &ShardStock{Reserved: 2, Committed: 1}}}, {{At: at, Reserved: 4, Responses: map[string]int64{"ok": 2}}, {At: at + 5, Reserved: 1}}} {
		m := &Batch{Series: []Series{{key, rows}, {Key{"hat-2", "0"}, rows}}, AuditRecords: []AuditRecord{{ID: "x", At: at * 1000, Op: "pause"}}}
		if err := s.WriteBatch(m, map[string]*shardProgress{"0": {Next: events.Position{Index: 7}}}); err != nil {
			t.Fatal(err)
		}
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	s = openStore(t, dir)
	defer s.Close()
	if place := s.readProgress("0").Next; place.Index != 7 || s.readProgress("1").Next.Index != 1 {
		t.Errorf("the event positions are %v and %v, want the indexes 7 and 1", place, s.readProgress("1").Next)
	}
	want := []Row{{At: at, Reserved: 7, Responses: map[string]int64{"ok": 2}}, {At: at + 5, Reserved: 1, Sold: 1, Stock: &ShardStock{Reserved: 3, Committed: 1}}}
	minute := &RowQuery{SKU: "hat", From: at, To: at + 60}
	if got, err := s.storedRows(minute); err != nil || !reflect.DeepEqual(got, map[string][]Row{"0": want}) {
		t.Errorf("after reopening, got the rows %+v (error %v), want %+v", got, err, want)
	}
	if records, err := s.ReadAuditLog(t.Context(), &AuditQuery{From: at, Before: AuditCursorAt(at*1000 + 1), Limit: 9}); err != nil || len(records) != 1 {
		t.Errorf("after reopening, got the audit records %+v (error %v), want one", records, err)
	}
	for _, c := range []struct {
		later time.Duration
		want  map[string][]Row
	}{
		{secondRowsRetention + 2*time.Hour, map[string][]Row{"0": {{At: at, Reserved: 8, Sold: 1, Responses: map[string]int64{"ok": 2}, Stock: &ShardStock{Reserved: 3, Committed: 1}}}}},
		{historyRetention + 2*time.Hour, nil},
	} {
		if err := s.EnforceRetention(time.Unix(at, 0).Add(c.later)); err != nil {
			t.Fatal(err)
		}
		if got, err := s.storedRows(minute); err != nil || !reflect.DeepEqual(got, c.want) {
			t.Errorf("after %v, got the rows %+v (error %v), want %+v", c.later, got, err, c.want)
		}
	}
}

// TestCorruptFileIsReplaced opens files that are zeroed, truncated, or overwritten in the middle. The store must
// start a new file no later than when it reaches the corruption.
func TestCorruptFileIsReplaced(t *testing.T) {
	dir := t.TempDir()
	name := filepath.Join(dir, FileName)
	s := openStore(t, dir)
	if err := s.WriteBatch(batchWithSKUs(2000), nil); err != nil {
		t.Fatal(err)
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	whole, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	half := len(whole) / 2
	for _, damaged := range [][]byte{
		make([]byte, 1<<15), whole[:half], slices.Concat(whole[:1<<14], bytes.Repeat([]byte{0xAA}, half), whole[1<<14+half:]),
	} {
		if err := os.WriteFile(name, damaged, 0o600); err != nil {
			t.Fatal(err)
		}
		s := openStore(t, dir)
		all := batchWithSKUs(2000)
		_ = s.WriteBatch(all, nil) // This write may fail when it finds the corruption.
		if err := s.WriteBatch(all, nil); err != nil {
			t.Error(err)
		}
		for _, one := range all.Series {
			if rows, err := s.storedRows(&RowQuery{SKU: one.SKU, To: 2}); err != nil || len(rows) != 1 {
				t.Fatalf("got for %s the rows %v (error %v), want one source", one.SKU, rows, err)
			}
		}
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	}
}

// batchWithSKUs returns a batch with one audit record, and one row for each of n SKUs.
func batchWithSKUs(n int) *Batch {
	m := &Batch{AuditRecords: []AuditRecord{{ID: "x"}}}
	for i := range n {
		m.Series = append(m.Series, Series{Key{fmt.Sprintf("sku-%x", sha256.Sum256([]byte{byte(i), byte(i >> 8)})), "n1"}, []Row{{At: 1, Reserved: 1}}})
	}
	return m
}

// sizeLimitedNode is a node that rejects requests larger than shardrpc.MaxSalesHistoryRequestSize, as a real node does.
type sizeLimitedNode struct {
	shardrpc.Node
	*Store
}

func (s sizeLimitedNode) CallSalesHistory(ctx context.Context, encoded []byte) ([]byte, error) {
	if len(encoded) > shardrpc.MaxSalesHistoryRequestSize {
		return nil, errors.New("too long")
	}
	return s.HandleRequest(ctx, encoded)
}

// TestLargeBatchIsSentInParts sends more SKUs than fit into one request.
func TestLargeBatchIsSentInParts(t *testing.T) {
	s := openStore(t, t.TempDir())
	defer s.Close()
	nodes := map[shardrpc.NodeID]shardrpc.Node{"n1": sizeLimitedNode{Store: s}}
	m := batchWithSKUs(5000)
	r := NewRecorder(Config{ProcessName: "n1", Nodes: func() map[shardrpc.NodeID]shardrpc.Node { return nodes }})
	r.sendBatch(m)
	for _, one := range m.Series {
		if rows, _ := r.mergedRows(t.Context(), RowQuery{SKU: one.SKU, To: 2}); len(rows) != 1 || len(rows[r.placeOnRemainingNodes(nodes).source]) != 1 {
			t.Fatalf("got for %s the rows %v, want one row from n1", one.SKU, rows)
		}
	}
	if records, _ := r.QueryAuditLog(t.Context(), AuditQuery{Before: AuditCursorAt(1), Limit: 9}); len(records) != 1 {
		t.Errorf("got the audit records %v, want one", records)
	}
}

// TestBuildTimeline merges two copies of a sale. One node missed the second half, and the first row has no stock
// reading.
func TestBuildTimeline(t *testing.T) {
	answers := map[string]int64{"ok": 2, "insufficient-stock": 9}
	all := mergeCopies([]map[string][]Row{
		{"0": {{At: 1, Reserved: 4}, {At: 2, Reserved: 1}}, "n1": {{At: 1, Responses: answers}}},
		{"0": {{At: 1, Reserved: 4}, {At: 2, Reserved: 6, Sold: 3, Released: 1, Stock: &ShardStock{OnHand: 20, Reserved: 7, Committed: 10}}, {At: 3, Reserved: 3}}, "n1": {{At: 1, Responses: answers}}},
	})
	now := &api.SKU{Sums: api.Sums{OnHand: 20}, Buckets: []api.Bucket{{Shard: 0}, {Shard: 1}}}
	want := []api.HistoryRow{
		{At: 1000, Held: 4, Answers: answers, MissedDemand: 9, OnHand: 20, Available: 8, Reserved: 5, Committed: 7},
		{At: 2000, Held: 6, Sold: 3, Freed: 1, Answers: map[string]int64{}, OnHand: 20, Available: 3, Reserved: 7, Committed: 10},
		{At: 3000, Held: 3, Answers: map[string]int64{}, OnHand: 20, Available: 0, Reserved: 10, Committed: 10},
	}
	got := buildTimeline(all, now, stockOrigin{anchor: "0"})
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got the timeline\n%+v\nwant\n%+v", got, want)
	}
	if sum, _ := SumByInterval(got, time.Minute); len(sum) != 1 || sum[0].At != 0 || sum[0].Held != 13 || sum[0].Available != 0 || sum[0].Answers["ok"] != 2 {
		t.Errorf("the sum by minute is %+v, want one row with 13 units reserved, 0 available and 2 successes", sum)
	}
}

// TestTimelineExcludesLaterChanges checks that later restocks and sales do not affect the levels of a past range,
// even in a shard that has no row in that range.
func TestTimelineExcludesLaterChanges(t *testing.T) {
	now := api.SKU{Sums: api.Sums{OnHand: 120}, Buckets: []api.Bucket{{Shard: 0, Committed: 1}, {Shard: 1, Committed: 68}}}
	then := rewindSKU(now, map[string][]Row{"0": {{At: 60, OnHandChange: 100}}, "1": {{At: 60, Reserved: 68, Sold: 68}}})
	got := buildTimeline(map[string][]Row{"0": {{At: 1, Reserved: 1, Sold: 1}}}, &then, stockOrigin{anchor: "0"})
	if got[0].OnHand != 20 || got[0].Available != 19 {
		t.Errorf("got the timeline %+v, want 20 units on hand and 19 available", got)
	}
}

// TestEraseBuyer checks that an erasure removes the buyer ID but keeps the audit records.
func TestEraseBuyer(t *testing.T) {
	s := openStore(t, t.TempDir())
	defer func() { _ = s.Close() }()
	at := time.Now().UnixMilli()
	keep := &Batch{AuditRecords: []AuditRecord{
		{ID: "1", At: at, Op: "reset_buyer", Target: map[string]string{"sku": "a", "buyer": "ann"}},
		{ID: "2", At: at, Op: "release", Before: json.RawMessage(`{"buyer_id":"ann","status":"reserved"}`)},
		{ID: "3", At: at, Op: "reset_buyer", Target: map[string]string{"buyer": "bob"}},
	}}
	if err := s.WriteBatch(keep, nil); err != nil {
		t.Fatal(err)
	}
	r := NewRecorder(Config{Nodes: func() map[shardrpc.NodeID]shardrpc.Node {
		return map[shardrpc.NodeID]shardrpc.Node{"n": sizeLimitedNode{Store: s}}
	}})
	if unreachable := r.EraseBuyer(t.Context(), "ann"); len(unreachable) > 0 {
		t.Fatalf("the nodes %v did not respond to the erasure, want all to respond", unreachable)
	}
	// The erasure has overtaken this record.
	<-r.AddAuditRecord(AuditRecord{ID: "4", At: at, Op: "reset_buyer", Target: map[string]string{"buyer": "ann"}}).settled
	records, err := s.ReadAuditLog(t.Context(), &AuditQuery{Before: AuditCursorAt(at + 1000), Limit: 10})
	text, _ := json.Marshal(records)
	if err != nil || len(records) != 4 || strings.Contains(string(text), "ann") || !strings.Contains(string(text), "bob") {
		t.Errorf("the audit log is %s (error %v), want 4 records that name bob but not ann", text, err)
	}
}
