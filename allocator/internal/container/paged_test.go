package container

import "testing"

func TestPagedFreeze(t *testing.T) {
	var p PagedArray[int]
	epoch := uint64(1)
	for i := range 200 {
		*p.Edit(p.AppendZero(epoch), epoch) = i
	}
	frozen := p.Freeze()
	epoch++
	for i := range uint32(200) {
		*p.Edit(i, epoch) += 1000
	}
	for i := 200; i < 300; i++ {
		*p.Edit(p.AppendZero(epoch), epoch) = i + 1000
	}
	for i := range uint32(300) {
		if *p.At(i) != int(i)+1000 {
			t.Fatalf("item %d is %d, want %d", i, *p.At(i), i+1000)
		}
		if i < 200 && *frozen.At(i) != int(i) {
			t.Fatalf("frozen item %d is %d, want %d", i, *frozen.At(i), i)
		}
	}
	if frozen.length != 200 {
		t.Errorf("the frozen array has %d items, want 200", frozen.length)
	}
}
