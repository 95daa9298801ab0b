package history

import (
	"bytes"
	"reflect"
	"testing"
)

const dailyTotalOfFormat8 = "\x02\x04\x06\x07\x0a\x0c\x0e\x10ok\x00\x80\x01paused\x00\x02"

func TestDailyTotalEncoding(t *testing.T) {
	want := Row{
		Reserved: 1, Sold: 2, Released: 3, OnHandChange: -4, Returned: 5, RemovedFromCommitted: 6, WaitlistSetAsideDelta: 7,
		Replenished: 8, Responses: ResponseCounts{codeOK: 64, "paused": 1},
	}
	if got, err := decodeDailyTotal([]byte(dailyTotalOfFormat8)); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("decoded %+v (error %v), want %+v", got, err, want)
	}
	if got := encodeDailyTotal(&want); !bytes.Equal(got, []byte(dailyTotalOfFormat8)) {
		t.Errorf("encoded %q, want %q", got, dailyTotalOfFormat8)
	}
}

func FuzzDecodeDailyTotal(f *testing.F) {
	for length := range len(dailyTotalOfFormat8) + 1 {
		f.Add([]byte(dailyTotalOfFormat8[:length]))
	}
	f.Fuzz(func(t *testing.T, encoded []byte) {
		total, err := decodeDailyTotal(encoded)
		if isCorruption(err) {
			return
		}
		if again, err := decodeDailyTotal(encodeDailyTotal(&total)); err != nil || !reflect.DeepEqual(again, total) {
			t.Errorf("a round trip returned %+v (error %v), want %+v", again, err, total)
		}
	})
}
