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

// TestStore keeps two seconds, adds to one of them, and opens the store again. A day later there is a minute, and after
// sixty days nothing.
func TestStore(t *testing.T) {
	dir := t.TempDir()
	s := openStore(t, dir)
	const at = 7200
	key := Key{SKU: "hat", Source: "0"}
	for _, rows := range [][]Row{{{At: at, Held: 3}, {At: at + 5, Sold: 1, Stock: &Stock{Held: 2, Sold: 1}}}, {{At: at, Held: 4, Answers: map[string]int64{"ok": 2}}, {At: at + 5, Held: 1}}} {
		m := &Memo{Rows: []Series{{key, rows}, {Key{"hat-2", "0"}, rows}}, Notes: []Note{{ID: "x", At: at * 1000, Op: "pause"}}}
		if err := s.Keep(m, map[string]events.Position{"0": {Index: 7}}); err != nil {
			t.Fatal(err)
		}
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	s = openStore(t, dir)
	defer s.Close()
	if place := s.Place("0"); place.Index != 7 || s.Place("1").Index != 1 {
		t.Errorf("the events are counted up to %v", place)
	}
	want := []Row{{At: at, Held: 7, Answers: map[string]int64{"ok": 2}}, {At: at + 5, Held: 1, Sold: 1, Stock: &Stock{Held: 3, Sold: 1}}}
	minute := &Span{SKU: "hat", From: at, To: at + 60}
	if got, err := s.Rows(minute); err != nil || !reflect.DeepEqual(got, map[string][]Row{"0": want}) {
		t.Errorf("%+v, %v", got, err)
	}
	if notes, err := s.Notes(&Notes{From: at, Before: MarkAt(at*1000 + 1), Most: 9}); err != nil || len(notes) != 1 {
		t.Errorf("%+v, %v", notes, err)
	}
	for _, c := range []struct {
		later time.Duration
		want  map[string][]Row
	}{
		{secondRowsRetention + 2*time.Hour, map[string][]Row{"0": {{At: at, Held: 8, Sold: 1, Answers: map[string]int64{"ok": 2}, Stock: &Stock{Held: 3, Sold: 1}}}}},
		{historyRetention + 2*time.Hour, map[string][]Row{}},
	} {
		if err := s.Tidy(time.Unix(at, 0).Add(c.later)); err != nil {
			t.Fatal(err)
		}
		if got, err := s.Rows(minute); err != nil || !reflect.DeepEqual(got, c.want) {
			t.Errorf("after %v: %+v, %v", c.later, got, err)
		}
	}
}

// TestCorruptFileIsReplaced has files that are no store, or have lost a part in the middle or at the end: the history begins anew, at
// the latest when something comes to the damage.
func TestCorruptFileIsReplaced(t *testing.T) {
	dir := t.TempDir()
	name := filepath.Join(dir, fileName)
	s := openStore(t, dir)
	if err := s.Keep(batchWithSKUs(2000), nil); err != nil {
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
		_ = s.Keep(all, nil) // it may find the damage
		if err := s.Keep(all, nil); err != nil {
			t.Error(err)
		}
		for _, one := range all.Rows {
			if rows, err := s.Rows(&Span{SKU: one.SKU, To: 2}); err != nil || len(rows) != 1 {
				t.Fatalf("of %s there is %v, %v", one.SKU, rows, err)
			}
		}
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	}
}

// batchWithSKUs is a memo with a row of each.
func batchWithSKUs(n int) *Memo {
	m := &Memo{Notes: []Note{{ID: "x"}}}
	for i := range n {
		m.Rows = append(m.Rows, Series{Key{fmt.Sprintf("sku-%x", sha256.Sum256([]byte{byte(i), byte(i >> 8)})), "n1"}, []Row{{At: 1, Held: 1}}})
	}
	return m
}

// sizeLimitedNode is a node that takes no long questions.
type sizeLimitedNode struct {
	shardrpc.Node
	*Store
}

func (s sizeLimitedNode) History(ctx context.Context, encoded []byte) ([]byte, error) {
	if len(encoded) > shardrpc.MaxHistory {
		return nil, errors.New("too long")
	}
	return s.Answer(ctx, encoded)
}

// TestLargeBatchIsSentInParts has a router tell of more SKUs than fit into a question.
func TestLargeBatchIsSentInParts(t *testing.T) {
	s := openStore(t, t.TempDir())
	defer s.Close()
	nodes := map[shardrpc.NodeID]shardrpc.Node{"n1": sizeLimitedNode{Store: s}}
	m := batchWithSKUs(5000)
	r := NewRecorder(Config{Self: "n1", Nodes: func() map[shardrpc.NodeID]shardrpc.Node { return nodes }})
	r.sendBatch(m)
	for _, one := range m.Rows {
		if rows, _ := r.Rows(t.Context(), Span{SKU: one.SKU, To: 2}); len(rows["n1"]) != 1 {
			t.Fatalf("of %s there is %v", one.SKU, rows)
		}
	}
	if notes, _ := r.Notes(t.Context(), Notes{Before: MarkAt(1), Most: 9}); len(notes) != 1 {
		t.Errorf("the notes are %v", notes)
	}
}

// TestBuildTimeline has two nodes that know of the same sale. One was away for the second half, and nobody looked at the stock at first.
func TestBuildTimeline(t *testing.T) {
	answers := map[string]int64{"ok": 2, "insufficient-stock": 9}
	all := mergeCopies([]map[string][]Row{
		{"0": {{At: 1, Held: 4}, {At: 2, Held: 1}}, "n1": {{At: 1, Answers: answers}}},
		{"0": {{At: 1, Held: 4}, {At: 2, Held: 6, Sold: 3, Freed: 1, Stock: &Stock{OnHand: 20, Held: 7, Sold: 10}}, {At: 3, Held: 3}}, "n1": {{At: 1, Answers: answers}}},
	})
	now := &api.SKU{Sums: api.Sums{OnHand: 20}, Buckets: []api.Bucket{{Shard: 0}, {Shard: 1}}}
	want := []api.HistoryRow{
		{At: 1000, Held: 4, Answers: answers, OnHand: 20, Available: 8, Reserved: 5, Committed: 7},
		{At: 2000, Held: 6, Sold: 3, Freed: 1, Answers: map[string]int64{}, OnHand: 20, Available: 3, Reserved: 7, Committed: 10},
		{At: 3000, Held: 3, Answers: map[string]int64{}, OnHand: 20, Available: 0, Reserved: 10, Committed: 10},
	}
	got := Of(all, now)
	if !reflect.DeepEqual(got, want) {
		t.Errorf("\n%+v, not\n%+v", got, want)
	}
	if sum := Sum(got, time.Minute); len(sum) != 1 || sum[0].At != 0 || sum[0].Held != 13 || sum[0].Available != 0 || sum[0].Answers["ok"] != 2 {
		t.Errorf("in a minute: %+v", sum)
	}
}

// TestTimelineExcludesLaterChanges: what was delivered and sold later, in a shard of which a time has no row, is not in it.
func TestTimelineExcludesLaterChanges(t *testing.T) {
	now := api.SKU{Sums: api.Sums{OnHand: 120}, Buckets: []api.Bucket{{Shard: 0, Committed: 1}, {Shard: 1, Committed: 68}}}
	then := rewindSKU(now, map[string][]Row{"0": {{At: 60, Came: 100}}, "1": {{At: 60, Held: 68, Sold: 68}}})
	if got := Of(map[string][]Row{"0": {{At: 1, Held: 1, Sold: 1}}}, &then); got[0].OnHand != 20 || got[0].Available != 19 {
		t.Errorf("%+v", got)
	}
}

// TestEraseBuyer: notes stay, without the buyer.
func TestEraseBuyer(t *testing.T) {
	s := openStore(t, t.TempDir())
	defer func() { _ = s.Close() }()
	at := time.Now().UnixMilli()
	keep := &Memo{Notes: []Note{
		{ID: "1", At: at, Op: "reset_buyer", Target: map[string]string{"sku": "a", "buyer": "ann"}},
		{ID: "2", At: at, Op: "release", Before: json.RawMessage(`{"buyer_id":"ann","status":"reserved"}`)},
		{ID: "3", At: at, Op: "reset_buyer", Target: map[string]string{"buyer": "bob"}},
	}}
	if err := s.Keep(keep, nil); err != nil {
		t.Fatal(err)
	}
	r := NewRecorder(Config{Nodes: func() map[shardrpc.NodeID]shardrpc.Node {
		return map[shardrpc.NodeID]shardrpc.Node{"n": sizeLimitedNode{Store: s}}
	}})
	r.Note(Note{ID: "4", At: at, Op: "reset_buyer", Target: map[string]string{"buyer": "ann"}}) // nobody has heard of it yet
	if unreachable := r.Erase(t.Context(), "ann"); len(unreachable) > 0 {
		t.Fatal(unreachable)
	}
	notes, err := s.Notes(&Notes{Before: MarkAt(at + 1000), Most: 10})
	text, _ := json.Marshal(notes)
	if err != nil || len(notes) != 4 || strings.Contains(string(text), "ann") || !strings.Contains(string(text), "bob") {
		t.Errorf("%v: %s", err, text)
	}
}
