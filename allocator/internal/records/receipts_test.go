package records

import (
	"reflect"
	"testing"

	"stockade/allocator"
)

// Each change modifies a list that Edit shares between a page and its frozen copy.
func TestChangesLeaveFrozenReceiptsAlone(t *testing.T) {
	buyer := allocator.BuyerHash{1}
	newReceiptPage := func() *ReceiptPage {
		return &ReceiptPage{
			Receipts:   []Receipt{{Key: allocator.Key{1}, Buyer: buyer, LineCount: 1}},
			lines:      []ReceiptLine{{Units: 1}},
			operations: []OperationReceipt{{key: allocator.Key{2}, recordIndex: 1}},
			hasKeys:    true,
		}
	}
	for name, change := range map[string]func(*Table){
		"erasure":   func(table *Table) { table.eraseFromReceipts(&allocator.EraseBuyer{Buyer: buyer, Parts: 1}) },
		"exchange":  func(table *Table) { table.Receipts.ReplaceLines(1, make([]RecordLine, 2)) },
		"key reuse": func(table *Table) { table.DeleteOperationReceipt(Handle{RecordIndex: 1}) },
	} {
		table := NewTable(allocator.DefaultRetention)
		table.Receipts.add(newReceiptPage())
		table.rebuildKeyIndex()
		frozen := table.Freeze()
		table.SetEpoch(1)
		table.Receipts.Edit(0)
		change(&table)
		if got, want := frozen.Receipts.Pages[0], newReceiptPage(); !reflect.DeepEqual(got, want) {
			t.Errorf("after the %s, the frozen page is %+v, want %+v", name, got, want)
		}
	}
}
