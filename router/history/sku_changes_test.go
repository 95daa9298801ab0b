package history

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"go.etcd.io/bbolt"

	"stockade/shard/shardrpc"
)

// largeChange returns a record that names none of its SKUs.
func largeChange(at int64) AuditRecord {
	return AuditRecord{ID: fmt.Sprint("r", at), At: at, Detail: json.RawMessage(`{"more_skus":1}`)}
}

// changesOfEvenSKUs returns changes for sku-000000, sku-000002 and so on, in descending order.
func changesOfEvenSKUs(n int) (changes []SKUChange) {
	for i := 2 * (n - 1); i >= 0; i -= 2 {
		changes = append(changes, SKUChange{
			SKU:    fmt.Sprintf("sku-%06d", i),
			Before: fmt.Appendf(nil, `{"on_hand":%d}`, i*i%997),
			After:  fmt.Appendf(nil, `{"on_hand":%d}`, i*i%991),
		})
	}
	return changes
}

func recorderForStores(stores ...*smallStore) *Recorder {
	nodes := make(map[shardrpc.NodeID]shardrpc.Node)
	for i, s := range stores {
		nodes[shardrpc.NodeID(fmt.Sprint("n", i))] = sizeLimitedNode{Store: s.Store}
	}
	return NewRecorder(Config{Nodes: func() map[shardrpc.NodeID]shardrpc.Node { return nodes }})
}

// batchWithRecord returns the batch that stores a record and its SKU list.
func batchWithRecord(record AuditRecord, changes ...SKUChange) *Batch {
	return &Batch{AuditRecords: []AuditRecord{record}, SKUListParts: splitSKUList(&record, changes)}
}

func queryOfSKU(sku string, limit int) AuditQuery {
	return AuditQuery{Before: AuditCursorAt((saleStart + week) * 1000), SKU: sku, Limit: limit}
}

// TestSKUListOfManyRequests stores a list that needs several requests, and looks up SKUs at the edges of its parts.
func TestSKUListOfManyRequests(t *testing.T) {
	const skus = 20_000
	r := recorderForStores(openSmallStore(t))
	changes := append(changesOfEvenSKUs(skus),
		SKUChange{SKU: "sku-000000", After: json.RawMessage(`{"on_hand":7}`)},
		SKUChange{SKU: "sku-000004", After: fmt.Appendf(nil, `{"metadata":%q}`, strings.Repeat("x", 1<<17))})
	<-r.AddAuditRecord(largeChange(1), changes...).settled
	batch := batchWithRecord(largeChange(1), changes...)

	changed := map[string]bool{"a": false, "z": false, "sku-039998": true, "sku-039999": false}
	size := 0
	for _, part := range batch.SKUListParts[1:] {
		changed[part.From] = true
		changed[part.From+"-x"] = false
		size += len(part.Data)
	}
	t.Logf("the list takes %d bytes per SKU", size/skus)
	for sku, want := range changed {
		records, _ := r.QueryAuditLog(t.Context(), queryOfSKU(sku, 9))
		if got := len(records) == 1; got != want || got && records[0].IsUncertainFor(sku) {
			t.Errorf("got for %s the records %+v, want changed to be %t for certain", sku, records, want)
		}
	}
	for sku, want := range map[string]string{"sku-000000": `{"on_hand":7}`, "sku-000002": `{"on_hand":4}`, "sku-000004": ""} {
		records, _ := r.QueryAuditLog(t.Context(), queryOfSKU(sku, 9))
		if len(records) != 1 || string(records[0].SKULookup.After) != want {
			t.Errorf("got for %s the records %+v, want one with the new values %q", sku, records, want)
		}
	}
}

// TestSKUListIsStoredBesideBufferedRows sends a list in one batch with so many series that the node buffers them.
func TestSKUListIsStoredBesideBufferedRows(t *testing.T) {
	s := openSmallStore(t)
	r := recorderForStores(s)
	batch := batchWithRecord(largeChange(1), SKUChange{SKU: "hat"})
	batch.Series = batchWithSKUs(largeCatalogSeriesThreshold + 1).Series
	if err := s.receiveBatch(batch); err != nil {
		t.Fatal(err)
	}
	records, _ := r.QueryAuditLog(t.Context(), queryOfSKU("hat", 9))
	if len(records) != 1 || records[0].IsUncertainFor("hat") {
		t.Errorf("got the records %+v, want one that has changed the SKU for certain", records)
	}
}

// TestNodeWithoutSKUListsIsOverruled checks that a node that has only the records, for example after its file was full,
// does not affect the result. The matching records lie behind more than a page of others.
func TestNodeWithoutSKUListsIsOverruled(t *testing.T) {
	withoutLists, complete := openSmallStore(t), openSmallStore(t)
	r := recorderForStores(withoutLists, complete)
	batch := batchWithRecord(largeChange(1)) // No node has the list of this record.
	for at, sku := range slices.Concat([]string{"hat"}, slices.Repeat([]string{"cup"}, 2*minAuditPageForSKU)) {
		next := batchWithRecord(largeChange(int64(2+at)), SKUChange{SKU: sku})
		batch.AuditRecords = append(batch.AuditRecords, next.AuditRecords...)
		batch.SKUListParts = append(batch.SKUListParts, next.SKUListParts...)
	}
	err := errors.Join(withoutLists.WriteBatch(&Batch{AuditRecords: batch.AuditRecords}, nil), complete.WriteBatch(batch, nil))
	if err != nil {
		t.Fatal(err)
	}
	records, _ := r.QueryAuditLog(t.Context(), queryOfSKU("hat", 2))
	var got []string
	for _, record := range records {
		got = append(got, fmt.Sprint(record.ID, " ", record.IsUncertainFor("hat")))
	}
	if want := []string{"r2 false", "r1 true"}; !slices.Equal(got, want) {
		t.Errorf("got the records and uncertainties %q, want %q", got, want)
	}
}

// TestSKUListsStayWithinTheFileLimit checks that a full file loses its oldest SKU lists, but not their records.
func TestSKUListsStayWithinTheFileLimit(t *testing.T) {
	const imports = 30
	s := openSmallStore(t)
	r := recorderForStores(s)
	changes := changesOfEvenSKUs(4000)
	for i := range int64(imports) {
		batch := batchWithRecord(largeChange((saleStart+i)*1000), changes...)
		if err := errors.Join(s.WriteBatch(batch, nil), s.EnforceRetention(time.Unix(saleStart+i, 0))); err != nil {
			t.Fatal(err)
		}
	}
	records, _ := r.QueryAuditLog(t.Context(), queryOfSKU("sku-000002", imports))
	if len(records) != imports || records[0].IsUncertainFor("sku-000002") || !records[imports-1].IsUncertainFor("sku-000002") {
		t.Errorf("got %d records, want %d, with a list for the newest but not for the oldest", len(records), imports)
	}
	if err := s.EnforceRetention(time.Unix(saleStart, 0).Add(historyRetention + 2*time.Hour)); err != nil {
		t.Fatal(err)
	}
	_ = s.view(func(tx *bbolt.Tx) error {
		if size := bytesOfKind(tx, kindSKULists); size != 0 {
			t.Errorf("%d bytes of SKU lists are left after the retention, want 0", size)
		}
		return nil
	})
}
