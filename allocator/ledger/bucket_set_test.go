package ledger

import (
	"slices"
	"testing"
)

func TestBucketSet(t *testing.T) {
	var set bucketSet
	for _, bucketNo := range []uint32{1<<32 - 1, 64, 0, 63, 64, 700} {
		set.add(bucketNo)
	}
	for _, bucketNo := range []uint32{700, 700, 65, 5000} {
		set.remove(bucketNo)
	}
	want := []uint32{0, 63, 64, 1<<32 - 1}
	if got := slices.Collect(set.all()); !slices.Equal(got, want) || set.size != len(want) || len(set.words) != 3 {
		t.Errorf("the set has %v, the size %d and %d words, want %v in 3 words", got, set.size, len(set.words), want)
	}
	if !set.contains(63) || set.contains(62) || set.contains(700) {
		t.Errorf("contains disagrees with the members %v", want)
	}
}
