package history

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/klauspost/compress/s2"
	"go.etcd.io/bbolt"

	"stockade/shard/shardrpc"
)

// request is a message to the Store of a node. It either writes a batch or runs a query. Only one field is set.
type request struct {
	Write      *Batch        `json:"keep,omitempty"`
	Rows       *RowQuery     `json:"rows,omitempty"`
	AuditLog   *AuditQuery   `json:"notes,omitempty"`
	SKUPage    *SKUPageQuery `json:"totals,omitempty"`
	TokenUses  bool          `json:"uses,omitempty"`  // Requests the last use of each token.
	EraseBuyer string        `json:"erase,omitempty"` // Erases this buyer ID from all audit records.

	CatalogTotals *Period `json:"catalog,omitempty"`

	Handover *handoverPage `json:"handover,omitempty"`
	Page     *pageQuery    `json:"page,omitempty"`
}

// RowQuery selects the rows of one SKU in a time range.
type RowQuery struct {
	SKU  string        `json:"SKU"`
	From int64         `json:"From"` // The start in Unix seconds. To is exclusive.
	To   int64         `json:"To"`
	Step time.Duration `json:"Step"` // The interval by which rows are summed, at least a second.
	// SkipFlush lets a node respond without first saving the counts that its Recorder has in memory.
	SkipFlush bool `json:"Kept,omitempty"`
	// SumsOnly omits Row.Stock and sets Row.Replenished. A node can then use daily totals, if Step consists of whole days.
	SumsOnly bool `json:"SumsOnly,omitempty"`
}

func (q *RowQuery) period() Period { return Period{q.From, q.To} }

// AuditQuery selects the newest audit records in a time range.
type AuditQuery struct {
	From   int64       `json:"From"`          // The start in Unix seconds.
	Before AuditCursor `json:"Before"`        // Only records before this cursor are returned.
	SKU    string      `json:"SKU,omitempty"` // If SKU is set, only records that may concern this SKU are returned.
	// IncludeGlobal also returns the records that have no target SKU, when SKU is set.
	IncludeGlobal bool `json:"Wide,omitempty"`
	// If UndoChangeID is set, the undo chunks of that bulk change are returned instead of audit records.
	UndoChangeID string `json:"Undo,omitempty"`
	Limit        int    `json:"Most"`
}

// matchesSKU reports whether a record passes the query's SKU filter.
func (q *AuditQuery) matchesSKU(record *AuditRecord) bool {
	_, hasTargetSKU := record.Target["sku"]
	if q.SKU == "" || q.IncludeGlobal && !hasTargetSKU {
		return true
	}
	named, hasUnnamed := record.namesSKU(q.SKU)
	return named || hasUnnamed
}

// response is the result of a request. Only the field that corresponds to the query is set.
type response struct {
	Rows         map[string][]Row       `json:"rows,omitempty"` // By source.
	AuditRecords []AuditRecord          `json:"notes,omitempty"`
	RowsBySKU    map[string]encodedRows `json:"totals,omitempty"`
	Status       *nodeStatus            `json:"status,omitempty"` // It accompanies Rows and RowsBySKU.
	TokenUses    map[string]TokenUse    `json:"uses,omitempty"`
	Receipt      *handoverReceipt       `json:"receipt,omitempty"`
	Page         *pulledPage            `json:"page,omitempty"`
}

// encodeMessage returns a request or a response as JSON. It compresses the JSON, because nodes limit the size of
// messages.
func encodeMessage(document any) []byte {
	text, _ := json.Marshal(document) // It contains only numbers, strings and valid JSON.
	return s2.Encode(nil, text)
}

func decodeMessage(b []byte, into any) error {
	text, err := s2.Decode(nil, b)
	if err != nil {
		return err
	}
	return unmarshal(text, into)
}

// HandleRequest executes an encoded request from a Recorder, and returns the encoded response. It serves the
// CallSalesHistory method of shardrpc.Node. A nil Store returns an error.
func (s *Store) HandleRequest(ctx context.Context, encoded []byte) ([]byte, error) {
	if s == nil {
		return nil, errors.New("history database is not open yet")
	}
	var q request
	err := decodeMessage(encoded, &q)
	var result response
	switch {
	case err != nil:
	case q.Write != nil:
		err = s.receiveBatch(q.Write)
	case q.Handover != nil:
		result.Receipt, err = s.receivePage(ctx, q.Handover)
	case q.Page != nil:
		result.Page, err = s.servePage(ctx, q.Page)
	case q.Rows != nil:
		if !q.Rows.SkipFlush {
			s.recorder.Load().flushThrough(ctx, q.Rows.To)
		}
		result.Status, err = s.viewWithStatus(func(tx *bbolt.Tx) (err error) {
			result.Rows, err = newScanner(tx, q.Rows).read(ctx, q.Rows.SKU)
			return err
		})
	case q.SKUPage != nil:
		s.recorder.Load().flushThrough(ctx, q.SKUPage.To)
		result.Status, err = s.viewWithStatus(func(tx *bbolt.Tx) (err error) {
			result.RowsBySKU, err = readSKUPage(ctx, tx, q.SKUPage)
			return err
		})
	case q.CatalogTotals != nil:
		s.recorder.Load().flushThrough(ctx, q.CatalogTotals.To)
		result.Status, err = s.viewWithStatus(func(tx *bbolt.Tx) (err error) {
			result.Rows, err = readCatalogTotals(ctx, tx, *q.CatalogTotals)
			return err
		})
	case q.AuditLog != nil:
		if r := s.recorder.Load(); r != nil && q.AuditLog.UndoChangeID != "" {
			r.audit.awaitEarlierRecords(ctx)
		}
		result.AuditRecords, err = s.ReadAuditLog(ctx, q.AuditLog)
	case q.TokenUses:
		s.recorder.Load().flushAndWait(ctx)
		result.TokenUses, err = s.readTokenUses()
	case q.EraseBuyer != "":
		err = s.eraseBuyer(q.EraseBuyer)
	}
	if err != nil {
		return nil, err
	}
	return encodeMessage(result), nil
}

// viewWithStatus flushes the write buffer, calls view, and returns the status that belongs to the rows. If the flush
// fails, as on a full disk, it still reads the rows that are in the file.
func (s *Store) viewWithStatus(read func(*bbolt.Tx) error) (status *nodeStatus, err error) {
	s.flushBufferOrLog()
	flush := new(flushState)
	if r := s.recorder.Load(); r != nil {
		flush = r.lastFlush.Load()
	}
	err = s.view(func(tx *bbolt.Tx) error {
		status = readStatus(tx, flush)
		return read(tx)
	})
	return status, err
}

// queryRows returns the rows of a SKU by source, merged from all nodes. Before it decodes responses, it passes their size
// to admit. It fails only with the error of that function.
func (r *Recorder) queryRows(ctx context.Context, query RowQuery, admit func(jsonBytes int64) error) (map[string][]Row, Completeness, error) {
	parts, missing, err := r.fetchInParts(query.period(), func(part Period) ([]response, []string, error) {
		query.From, query.To = part.From, part.To
		encoded := r.callAllNodes(ctx, request{Rows: &query})
		if err := admit(uncompressedBytes(encoded)); err != nil {
			return nil, nil, err
		}
		all, unreachable := decodeResponses(encoded)
		return all, unreachable, nil
	})
	return mergeParts(parts, query.Step), missing, err
}

// QueryAuditLog returns the matching audit records from all nodes, newest first and without duplicates. It also
// lists the nodes that did not respond.
func (r *Recorder) QueryAuditLog(ctx context.Context, query AuditQuery) (records []AuditRecord, unreachable []string) {
	if query.SKU != "" {
		return r.queryAuditLogOfSKU(ctx, query)
	}
	return r.queryAuditPage(ctx, query)
}

// queryAuditPage sends a query to all nodes once, and merges their records.
func (r *Recorder) queryAuditPage(ctx context.Context, query AuditQuery) (records []AuditRecord, unreachable []string) {
	all, unreachable := r.queryAllNodes(ctx, request{AuditLog: &query})
	return mergeAuditRecords(all, &query), unreachable
}

// mergeAuditRecords returns one copy of the newest records in the responses to a query. A node that was down during an
// erasure still has the buyer ID, so an erased copy wins.
func mergeAuditRecords(all []response, query *AuditQuery) []AuditRecord {
	var records []AuditRecord
	for i := range all {
		records = append(records, all[i].AuditRecords...)
	}
	slices.SortStableFunc(records, func(a, b AuditRecord) int { return bytes.Compare(b.Cursor(), a.Cursor()) })
	var merged []AuditRecord
	for _, record := range records {
		last := len(merged) - 1
		if last < 0 || merged[last].ID != record.ID || merged[last].At != record.At {
			merged = append(merged, record)
			continue
		}
		lookup := cmp.Or(merged[last].SKULookup, record.SKULookup)
		if record.isErasedCopyOf(&merged[last]) {
			merged[last] = record
		}
		merged[last].SKULookup = lookup
	}
	return merged[:min(len(merged), query.Limit)]
}

// EraseBuyer removes a buyer ID from the audit records on all nodes. It returns the nodes that did not respond.
// The other nodes also erase the ID from the records that are still on their way.
func (r *Recorder) EraseBuyer(ctx context.Context, buyer string) (unreachable []string) {
	_, unreachable = r.queryAllNodes(ctx, request{EraseBuyer: buyer})
	return unreachable
}

// queryAllNodes sends a request to all nodes in parallel. The responses are in the order of the node IDs, so that
// every reader breaks ties between copies in the same way. A nil Recorder returns nothing.
func (r *Recorder) queryAllNodes(ctx context.Context, q request) (all []response, unreachable []string) {
	return decodeResponses(r.callAllNodes(ctx, q))
}

// encodedResponse is the result of a request to one node.
type encodedResponse struct {
	node shardrpc.NodeID
	body []byte
	err  error
}

// callAllNodes is like queryAllNodes, but leaves the responses encoded.
func (r *Recorder) callAllNodes(ctx context.Context, q request) []encodedResponse {
	if r == nil {
		return nil
	}
	return callNodes(ctx, r.cfg.Nodes(), q)
}

// callNodes sends a request to the given nodes in parallel, and returns the responses in the order of the node IDs.
func callNodes(ctx context.Context, nodes map[shardrpc.NodeID]shardrpc.Node, q request) []encodedResponse {
	ctx, cancel := context.WithTimeout(ctx, 5*requestTimeout)
	defer cancel()
	encoded := encodeMessage(q)
	responses := make([]encodedResponse, len(nodes))
	var requests sync.WaitGroup
	for i, id := range slices.Sorted(maps.Keys(nodes)) {
		requests.Go(func() {
			body, err := nodes[id].CallSalesHistory(ctx, encoded)
			responses[i] = encodedResponse{node: id, body: body, err: err}
		})
	}
	requests.Wait()
	return responses
}

// decodeResponses returns the valid responses in their order, and the nodes of the others.
func decodeResponses(encoded []encodedResponse) (all []response, unreachable []string) {
	for _, e := range encoded {
		var decoded response
		if e.err != nil || decodeMessage(e.body, &decoded) != nil {
			unreachable = append(unreachable, string(e.node))
		} else {
			all = append(all, decoded)
		}
	}
	return all, unreachable
}

// uncompressedBytes returns the size of the JSON in the responses.
func uncompressedBytes(encoded []encodedResponse) (total int64) {
	for _, e := range encoded {
		size, _ := s2.DecodedLen(e.body) // An invalid response is never decoded.
		total += int64(size)
	}
	return total
}
