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

// Row contains the activity of one SKU in one second or a longer interval, as counted by one source.
//
// allocator.UnitChange defines the numbers of units. Rows from before format 6 have no Returned,
// RemovedFromCommitted or WaitlistSetAsideDelta.
type Row struct {
	At                    int64          `json:"t"` // The start of the interval in Unix seconds.
	Reserved              int64          `json:"h,omitempty"`
	Sold                  int64          `json:"s,omitempty"`
	Released              int64          `json:"f,omitempty"`
	OnHandChange          int64          `json:"c,omitempty"` // Only the anchor shard reports it.
	Returned              int64          `json:"r,omitempty"`
	RemovedFromCommitted  int64          `json:"e,omitempty"`
	WaitlistSetAsideDelta int64          `json:"w,omitempty"`
	Responses             ResponseCounts `json:"a,omitempty"`
	Stock                 *ShardStock    `json:"n,omitempty"` // The shard's levels at the end of the interval, if they were read.

	// Replenished adds up the increases of the available units in the stored rows that this row sums up. It is set only
	// in daily totals and in the results of queries for sums.
	Replenished int64 `json:"g,omitempty"`

	// The remaining fields are zero in rows from before format 9.

	// SoldOutAt is the first Unix second in which a reservation took the SKU's last available unit, or 0.
	SoldOutAt int64 `json:"x,omitempty"`
	// CheckedReserved is the part of Reserved that was checked for a sellout. See hasUncheckedReservations.
	CheckedReserved int64 `json:"k,omitempty"`
	PolicyDelta     int64 `json:"p,omitempty"`
	// OtherMissedDemand is the missed demand that Responses does not count for this SKU. See MissedDemand.
	OtherMissedDemand int64 `json:"m,omitempty"`
	// Draw is the last draw in which the SKU sold out, or zero. It is set only together with SoldOutAt. Stored rows of
	// formats 9 and 10 can lack it.
	Draw Draw `json:"d,omitzero"`
}

// MissedDemand returns how often the SKU had too few units for a line of a reservation request or for a purchase token.
// In rows from before format 9, it includes only the first short line of each request.
func (r *Row) MissedDemand() int64 { return r.Responses[CodeInsufficientStock] + r.OtherMissedDemand }

// ResponseCounts maps a problem code, or "ok" for a successful reservation, to a number of responses. Rows share
// these maps, so they must not be modified.
type ResponseCounts map[string]int64

// sharedSuccessCounts has at index n the counts for n successful reservations and no other responses. Nearly all
// rows of a large catalog use one of these, because a separate map would cost more than the rest of the row.
var sharedSuccessCounts = func() (all [100]ResponseCounts) {
	for n := range all {
		all[n] = ResponseCounts{codeOK: int64(n)}
	}
	return all
}()

const (
	// codeOK is the response code of a successful reservation.
	codeOK = "ok"
	// CodeInsufficientStock is the response code of a request that was rejected because too few units were available.
	CodeInsufficientStock = "insufficient-stock"
)

// newResponseCounts returns counts with a single code. The result may be shared.
func newResponseCounts(code string, n int64) ResponseCounts {
	if code == codeOK && n >= 0 && n < int64(len(sharedSuccessCounts)) {
		return sharedSuccessCounts[n]
	}
	return ResponseCounts{code: n}
}

// successCountIfOnly returns the number of successful reservations. ok is false unless that is the only code.
func (c ResponseCounts) successCountIfOnly() (n int64, ok bool) {
	n, ok = c[codeOK]
	return n, ok && len(c) == 1
}

// plus returns the sum of two counts, and modifies neither.
func (c ResponseCounts) plus(more ResponseCounts) ResponseCounts {
	if len(more) == 0 {
		return c
	}
	if len(c) == 0 {
		return more
	}
	if n, ok := c.successCountIfOnly(); ok {
		if m, ok := more.successCountIfOnly(); ok {
			return newResponseCounts(codeOK, n+m)
		}
	}
	sum := maps.Clone(c)
	for code, n := range more {
		sum[code] += n
	}
	return sum
}

// ShardStock contains the stock levels of a SKU in one shard.
type ShardStock struct {
	OnHand    int64 `json:"o,omitempty"` // The total of all shards, which can be negative. Only the anchor shard reports it.
	Reserved  int64 `json:"h,omitempty"`
	Committed int64 `json:"s,omitempty"`
}

// Key identifies a series by its SKU and its source. A source is a shard number, or a process that responds to
// requests.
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

// AuditRecord is an entry of the audit log. It records an administrative action, or that a node connected or
// disconnected.
type AuditRecord struct {
	ID     string            `json:"id"` // The request ID.
	At     int64             `json:"at"` // In Unix milliseconds.
	Op     string            `json:"operation"`
	Target map[string]string `json:"target,omitempty"`
	Actor  string            `json:"who,omitempty"`
	Before json.RawMessage   `json:"before,omitempty"` // Before and After contain the fields that changed.
	After  json.RawMessage   `json:"after,omitempty"`
	Detail json.RawMessage   `json:"detail,omitempty"`

	// UnknownOutcomeAttemptKey is empty if the action is known to have taken effect. Otherwise, it has the same value
	// for all attempts of the request, so that a reader can show them as one entry.
	UnknownOutcomeAttemptKey string `json:"unknown,omitempty"`

	// SKULookup is set only in the response to a query with a SKU, and only if the record's SKU list is available.
	SKULookup *SKULookup `json:"sku_lookup,omitempty"`
}

// These are the operations of the records that no request has caused.
const (
	opNodeUp   = "node_up"
	opNodeDown = "node_down"
)

func (a *AuditRecord) isAboutConnection() bool { return a.Op == opNodeUp || a.Op == opNodeDown }

// namesSKU reports whether the record itself names a SKU, and whether the request has changed further SKUs that the
// record does not name.
func (a *AuditRecord) namesSKU(sku string) (named, hasUnnamed bool) {
	var detail struct {
		To   string   `json:"to_sku"`
		SKUs []string `json:"skus"`
		More int      `json:"more_skus"`
	}
	if a.Target["sku"] == sku {
		return true, false
	}
	if json.Unmarshal(a.Detail, &detail) != nil {
		return false, false
	}
	return detail.To == sku || slices.Contains(detail.SKUs, sku), detail.More > 0
}

// IsUncertainFor reports whether it is unknown if the request has changed the SKU for which the record was queried.
// That happens if no node has the record's SKU list.
func (a *AuditRecord) IsUncertainFor(sku string) bool {
	if sku == "" || a.SKULookup != nil {
		return false
	}
	named, hasUnnamed := a.namesSKU(sku)
	return !named && hasUnnamed
}

// AuditCursor is a position in the audit log. It consists of a time and a record ID, and sorts bytewise.
type AuditCursor []byte

// AuditCursorAt returns the position before all records of the given Unix millisecond.
func AuditCursorAt(at int64) AuditCursor { return binary.BigEndian.AppendUint64(nil, uint64(at)) }

// Cursor returns the position of the record, which is also its key in the store.
func (a *AuditRecord) Cursor() AuditCursor { return append(AuditCursorAt(a.At), a.ID...) }

// add adds the counts of a later row of the same interval, and updates the stock levels to the end of that row.
func (r *Row) add(o *Row) {
	r.Reserved += o.Reserved
	r.Sold += o.Sold
	r.Released += o.Released
	r.OnHandChange += o.OnHandChange
	r.Returned += o.Returned
	r.RemovedFromCommitted += o.RemovedFromCommitted
	r.WaitlistSetAsideDelta += o.WaitlistSetAsideDelta
	r.Replenished += o.Replenished
	r.SoldOutAt = earliest(r.SoldOutAt, o.SoldOutAt)
	r.Draw = laterDraw(r.Draw, o.Draw)
	r.CheckedReserved += o.CheckedReserved
	r.PolicyDelta += o.PolicyDelta
	r.OtherMissedDemand += o.OtherMissedDemand
	if r.Stock == nil {
		r.Stock = o.Stock
	} else {
		now := *r.Stock
		now.applyRow(o)
		r.Stock = &now
	}
	r.Responses = r.Responses.plus(o.Responses)
}

// earliest returns the earlier of two times, of which 0 means never.
func earliest(a, b int64) int64 {
	if a == 0 || b == 0 {
		return max(a, b)
	}
	return min(a, b)
}

// reservedChange returns by how much the reserved units changed.
func (r *Row) reservedChange() int64 {
	return r.Reserved + r.WaitlistSetAsideDelta - r.Sold - r.Released
}

// committedChange returns by how much the committed units changed.
func (r *Row) committedChange() int64 { return r.Sold - r.RemovedFromCommitted }

// availableChange returns by how much the available units changed.
func (r *Row) availableChange() int64 {
	return r.OnHandChange - r.reservedChange() - r.committedChange()
}

// hasSalesActivity reports whether the row has requests, sales, releases or returns, rather than only stock movements.
func (r *Row) hasSalesActivity() bool {
	return r.Reserved+r.Sold+r.Released+r.Returned+r.OtherMissedDemand > 0 || len(r.Responses) > 0
}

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

// sumByStep sorts rows, and adds up those in the same interval of length step. It overwrites the input.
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

// addUnitChange adds a change from a shard's events to the row.
func (r *Row) addUnitChange(change *allocator.UnitChange) {
	r.Reserved += int64(change.Reserved)
	r.Sold += int64(change.Sold)
	r.Released += int64(change.Released)
	r.OnHandChange += int64(change.OnHandDelta)
	r.Returned += int64(change.Returned)
	r.RemovedFromCommitted += int64(change.RemovedFromCommitted)
	r.WaitlistSetAsideDelta += int64(change.WaitlistSetAsideDelta)
	r.PolicyDelta += int64(change.PolicyDelta)
	if change.Marks&allocator.MarkChecked != 0 {
		r.CheckedReserved += int64(change.Reserved)
	}
}
