package history

import (
	"cmp"
	"encoding/binary"
	"encoding/json"
	"iter"
	"maps"
	"slices"
	"strings"
	"time"

	"stockade/allocator"
)

// Row is what has become of a SKU within a second or more, as one source knows it.
//
// allocator.UnitChange defines the numbers of units. Rows that a release before format 6 wrote have no Returned, Settled
// or SetAside.
type Row struct {
	At       int64   `json:"t"` // its begin, in Unix time
	Held     int64   `json:"h,omitempty"`
	Sold     int64   `json:"s,omitempty"`
	Freed    int64   `json:"f,omitempty"`
	Came     int64   `json:"c,omitempty"` // The change of the stock on hand. Only the anchor shard reports it.
	Returned int64   `json:"r,omitempty"`
	Settled  int64   `json:"e,omitempty"`
	SetAside int64   `json:"w,omitempty"`
	Answers  Answers `json:"a,omitempty"` // by problem code, "ok" for reservations
	Stock    *Stock  `json:"n,omitempty"` // of one shard, in the end
}

// Answers are numbers of answers by code. Rows share them, so they are never changed.
type Answers map[string]int64

// sharedSuccessCounts are the answers of nearly all rows of a catalogue, by their number: a map for each row would cost more than the rest of it.
var sharedSuccessCounts = func() (all [10]Answers) {
	for n := range all {
		all[n] = Answers{codeOK: int64(n)}
	}
	return all
}()

// codeOK is the code of a reservation.
const codeOK = "ok"

func newResponseCounts(code string, n int64) Answers {
	if code == codeOK && n >= 0 && n < int64(len(sharedSuccessCounts)) {
		return sharedSuccessCounts[n]
	}
	return Answers{code: n}
}

// successCountIfOnly gives the number of reservations, if there are no other answers.
func (a Answers) successCountIfOnly() (n int64, ok bool) {
	n, ok = a[codeOK]
	return n, ok && len(a) == 1
}

func (a Answers) plus(more Answers) Answers {
	if len(more) == 0 {
		return a
	}
	if len(a) == 0 {
		return more
	}
	if n, ok := a.successCountIfOnly(); ok {
		if m, ok := more.successCountIfOnly(); ok {
			return newResponseCounts(codeOK, n+m)
		}
	}
	sum := maps.Clone(a)
	for code, n := range more {
		sum[code] += n
	}
	return sum
}

// Stock is what a shard had of a SKU.
type Stock struct {
	OnHand int64 `json:"o,omitempty"` // in all shards; only the anchor knows it
	Held   int64 `json:"h,omitempty"`
	Sold   int64 `json:"s,omitempty"`
}

// Key names who tells what of which SKU: a shard, or a process that answers requests.
type Key struct {
	SKU    string `json:"SKU"`
	Source string `json:"Source"`
}

func (k Key) compare(other Key) int {
	if c := strings.Compare(k.SKU, other.SKU); c != 0 {
		return c
	}
	return strings.Compare(k.Source, other.Source)
}

// Note is something that somebody has done, or that has happened to a node.
type Note struct {
	ID     string            `json:"id"` // that of the request
	At     int64             `json:"at"` // milliseconds in Unix time
	Op     string            `json:"operation"`
	Target map[string]string `json:"target,omitempty"`
	Who    string            `json:"who,omitempty"`
	Before json.RawMessage   `json:"before,omitempty"` // the fields that have changed
	After  json.RawMessage   `json:"after,omitempty"`
	Detail json.RawMessage   `json:"detail,omitempty"`

	// Unknown is empty if it was done. Else nobody knows whether it was, and all attempts of the request have the same text.
	Unknown string `json:"unknown,omitempty"`
}

// mayConcernSKU reports whether the note is about a SKU, or may be: where many were changed at once not all are named.
func (n *Note) mayConcernSKU(sku string) bool {
	var d struct {
		To   string   `json:"to_sku"`
		SKUs []string `json:"skus"`
		More int      `json:"more_skus"`
	}
	return n.Target["sku"] == sku || json.Unmarshal(n.Detail, &d) == nil && (d.To == sku || d.More > 0 || slices.Contains(d.SKUs, sku))
}

// Mark is a place in the diary: notes are in the order of their marks.
type Mark []byte

// MarkAt is the place before all notes of a millisecond.
func MarkAt(at int64) Mark { return binary.BigEndian.AppendUint64(nil, uint64(at)) }

// Mark is the place of the note.
func (n *Note) Mark() Mark { return append(MarkAt(n.At), n.ID...) }

// add adds what a later row has of the same time.
func (r *Row) add(o *Row) {
	r.Held += o.Held
	r.Sold += o.Sold
	r.Freed += o.Freed
	r.Came += o.Came
	r.Returned += o.Returned
	r.Settled += o.Settled
	r.SetAside += o.SetAside
	if r.Stock == nil {
		r.Stock = o.Stock
	} else { // what was there in the end of the first part goes on
		now := *r.Stock
		now.advance(o)
		r.Stock = &now
	}
	r.Answers = r.Answers.plus(o.Answers)
}

// reservedChange returns by how much the reserved units changed.
func (r *Row) reservedChange() int64 { return r.Held + r.SetAside - r.Sold - r.Freed }

// committedChange returns by how much the committed units changed.
func (r *Row) committedChange() int64 { return r.Sold - r.Settled }

// hasSales reports whether a buyer has done something.
func (r *Row) hasSales() bool { return r.Held+r.Sold+r.Freed+r.Returned > 0 || len(r.Answers) > 0 }

func sortRows(rows []Row) {
	slices.SortStableFunc(rows, func(a, b Row) int { return cmp.Compare(a.At, b.At) })
}

// byMinute splits sorted rows by their minute since 1970.
func byMinute(rows []Row) iter.Seq2[int64, []Row] {
	return func(yield func(int64, []Row) bool) {
		for len(rows) > 0 {
			minute := rows[0].At / 60
			n := 1
			for n < len(rows) && rows[n].At/60 == minute {
				n++
			}
			if !yield(minute, rows[:n]) {
				return
			}
			rows = rows[n:]
		}
	}
}

// sumByStep adds up the rows of the same step, and sorts them, in place.
func sumByStep(rows []Row, step time.Duration) []Row {
	sortRows(rows)
	sums := rows[:0]
	for i := range rows {
		r := rows[i]
		r.At -= r.At % int64(step/time.Second)
		if n := len(sums); n > 0 && sums[n-1].At == r.At {
			sums[n-1].add(&r)
		} else {
			sums = append(sums, r)
		}
	}
	return sums
}

// addUnitChange adds a change of units to the row.
func (r *Row) addUnitChange(change *allocator.UnitChange) {
	r.Held += int64(change.Reserved)
	r.Sold += int64(change.Sold)
	r.Freed += int64(change.Released)
	r.Came += int64(change.OnHand)
	r.Returned += int64(change.Returned)
	r.Settled += int64(change.Settled)
	r.SetAside += int64(change.SetAside)
}
