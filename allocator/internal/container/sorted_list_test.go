package container

import (
	"cmp"
	"slices"
	"testing"
)

type keyedItem struct{ key, value int }

func (a keyedItem) Compare(b keyedItem) int { return cmp.Compare(a.key, b.key) }

func expectItems(t *testing.T, l *SortedList[keyedItem], want []keyedItem) {
	t.Helper()
	if got := slices.Collect(l.All()); !slices.Equal(got, want) || l.Len() != len(want) {
		t.Fatalf("the list has the length %d and the items %v, want %v", l.Len(), got, want)
	}
	for _, item := range want {
		if got := l.Find(keyedItem{key: item.key}); got == nil || *got != item || l.IsAfterLast(item) {
			t.Fatalf("Find returned %v, want %v, which is not after the last item", got, item)
		}
	}
	for _, b := range l.blocks {
		if len(b.items) == 0 || len(b.items) > maxItemsPerBlock {
			t.Fatalf("a block has %d items, want 1 to %d", len(b.items), maxItemsPerBlock)
		}
	}
}

// TestSortedList compares the list with a sorted slice, and checks that no change reaches a frozen copy.
func TestSortedList(t *testing.T) {
	const numKeys = 1009
	var list SortedList[keyedItem]
	var want []keyedItem
	epoch := uint64(1)
	edit := func(key int) {
		item := keyedItem{key: key}
		list.Edit(item, epoch).value++
		at, ok := slices.BinarySearchFunc(want, item, keyedItem.Compare)
		if !ok {
			want = slices.Insert(want, at, item)
		}
		want[at].value++
	}
	remove := func(key int) {
		item := keyedItem{key: key}
		list.Delete(item, epoch)
		want = slices.DeleteFunc(want, func(other keyedItem) bool { return other.key == key })
		if got := list.Find(item); got != nil {
			t.Fatalf("Find returned %v after Delete, want nil", got)
		}
	}
	removeUpTo := func(key int) {
		matches := func(item keyedItem) bool { return item.key <= key }
		list.DeleteFunc(matches, epoch)
		want = slices.DeleteFunc(want, matches)
	}
	for _, change := range []func(key int){edit, edit, remove, remove, edit, removeUpTo, edit} {
		for i := range numKeys {
			frozen, frozenItems := list.Freeze(), slices.Clone(want)
			epoch++
			change(i * 389 % numKeys)
			if i%16 == 0 {
				expectItems(t, &frozen, frozenItems)
				expectItems(t, &list, want)
			}
		}
		if !list.IsAfterLast(keyedItem{key: numKeys}) {
			t.Fatalf("IsAfterLast returned false for the key %d, want true", numKeys)
		}
	}
}
