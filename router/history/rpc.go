package history

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/klauspost/compress/s2"
)

// request is what nodes and routers ask a Store: to keep something, or what it knows.
type request struct {
	Keep   *Memo   `json:"keep,omitempty"`
	Rows   *Span   `json:"rows,omitempty"`
	Notes  *Notes  `json:"notes,omitempty"`
	Totals *Totals `json:"totals,omitempty"`
	Uses   bool    `json:"uses,omitempty"`
	Erase  string  `json:"erase,omitempty"` // a buyer, in all notes
}

// Span asks for the rows of a SKU.
type Span struct {
	SKU  string        `json:"SKU"`
	From int64         `json:"From"` // in Unix time; To is not in it
	To   int64         `json:"To"`
	Step time.Duration `json:"Step"`
	Kept bool          `json:"Kept,omitempty"` // what is still being counted is not needed
}

// Notes asks for the newest notes of a time.
type Notes struct {
	From   int64  `json:"From"`           // in Unix time
	Before Mark   `json:"Before"`         // they are older than this
	SKU    string `json:"SKU,omitempty"`  // only those about it; empty: all
	Wide   bool   `json:"Wide,omitempty"` // and those about no SKU
	Undo   string `json:"Undo,omitempty"` // instead the pieces that take this change back
	Most   int    `json:"Most"`
}

// matchesSKU reports whether a note is one of those that are asked for.
func (q *Notes) matchesSKU(n *Note) bool {
	_, ofSKU := n.Target["sku"]
	return q.SKU == "" || q.Wide && !ofSKU || n.mayConcernSKU(q.SKU)
}

// response is a Store's answer.
type response struct {
	Rows   map[string][]Row            `json:"rows,omitempty"` // by source
	Notes  []Note                      `json:"notes,omitempty"`
	Totals map[string]map[string][]Row `json:"totals,omitempty"` // by SKU and source
	Uses   map[string]Use              `json:"uses,omitempty"`
}

// encode writes a question or an answer, which nodes limit in length. They have nothing but numbers, names, and JSON that was read.
func encode(document any) []byte {
	text, _ := json.Marshal(document)
	return s2.Encode(nil, text)
}

func decode(b []byte, into any) error {
	text, err := s2.Decode(nil, b)
	if err != nil {
		return err
	}
	return unmarshal(text, into)
}

// Answer answers a question of another process, as shardrpc.Node has it.
func (s *Store) Answer(ctx context.Context, encoded []byte) ([]byte, error) {
	if s == nil {
		return nil, errors.New("history database is not open yet")
	}
	var q request
	err := decode(encoded, &q)
	var result response
	switch {
	case err != nil:
	case q.Keep != nil:
		err = s.receiveBatch(q.Keep)
	case q.Rows != nil:
		if !q.Rows.Kept {
			s.recorder.Load().flushAndWait(ctx)
		}
		result.Rows, err = s.Rows(q.Rows)
	case q.Totals != nil:
		s.recorder.Load().flushAndWait(ctx)
		result.Totals, err = s.Totals(q.Totals)
	case q.Notes != nil:
		if q.Notes.Undo != "" {
			s.recorder.Load().flushAndWait(ctx)
		}
		result.Notes, err = s.Notes(q.Notes)
	case q.Uses:
		s.recorder.Load().flushAndWait(ctx)
		result.Uses, err = s.readTokenUses()
	case q.Erase != "":
		err = s.eraseBuyer(q.Erase)
	}
	if err != nil {
		return nil, err
	}
	return encode(result), nil
}

// Rows asks all nodes what became of a SKU until now. silent are those that did not answer.
func (r *Recorder) Rows(ctx context.Context, span Span) (rows map[string][]Row, unreachable []string) {
	all, unreachable := r.queryAllNodes(ctx, request{Rows: &span})
	rowsByNode := make([]map[string][]Row, len(all))
	for i := range all {
		rowsByNode[i] = all[i].Rows
	}
	return mergeCopies(rowsByNode), unreachable
}

// Notes asks all nodes who has done what: the newest first.
func (r *Recorder) Notes(ctx context.Context, query Notes) (notes []Note, unreachable []string) {
	all, unreachable := r.queryAllNodes(ctx, request{Notes: &query})
	for i := range all {
		notes = append(notes, all[i].Notes...)
	}
	notes = slices.DeleteFunc(notes, func(n Note) bool { return !query.matchesKind(n.ID) }) // nodes of earlier releases give all
	slices.SortFunc(notes, func(a, b Note) int { return bytes.Compare(b.Mark(), a.Mark()) })
	notes = slices.CompactFunc(notes, func(a, b Note) bool { return a.ID == b.ID && a.At == b.At })
	return notes[:min(len(notes), query.Most)], unreachable
}

// Erase has all nodes forget a buyer in what somebody has done. silent are those that did not answer.
func (r *Recorder) Erase(ctx context.Context, buyer string) (unreachable []string) {
	if r == nil {
		return nil
	}
	r.sendBatch(r.takeBatch()) // what was done just now
	_, unreachable = r.queryAllNodes(ctx, request{Erase: buyer})
	return unreachable
}

// queryAllNodes queries all nodes. The responses are in the order of the node IDs, so that every reader breaks ties between
// copies in the same way. A nil Recorder returns nothing.
func (r *Recorder) queryAllNodes(ctx context.Context, q request) (all []response, unreachable []string) {
	if r == nil {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, 5*requestTimeout)
	defer cancel()
	encoded := encode(q)
	nodes := r.cfg.Nodes()
	ids := slices.Sorted(maps.Keys(nodes))
	responses := make([]response, len(ids))
	errs := make([]error, len(ids))
	var requests sync.WaitGroup
	for i, id := range ids {
		requests.Go(func() {
			body, err := nodes[id].History(ctx, encoded)
			if err == nil {
				err = decode(body, &responses[i])
			}
			errs[i] = err
		})
	}
	requests.Wait()
	for i, id := range ids {
		if errs[i] != nil {
			unreachable = append(unreachable, string(id))
		} else {
			all = append(all, responses[i])
		}
	}
	return all, unreachable
}
