package history

import (
	"bytes"
	"reflect"
	"testing"
)

const dailyTotalOfFormat8 = "\x02\x04\x06\x07\x0a\x0c\x0e\x10ok\x00\x80\x01paused\x00\x02"

const dailyTotalOfFormat9 = dailyTotalOfFormat8 + "\x01\x12\x14\x15\x18"

const dailyTotalWithDraw = dailyTotalOfFormat9 + "\x1a\x1c"

func TestDailyTotalEncoding(t *testing.T) {
	format8 := Row{
		Reserved: 1, Sold: 2, Released: 3, OnHandChange: -4, Returned: 5, RemovedFromCommitted: 6, WaitlistSetAsideDelta: 7,
		Replenished: 8, Responses: ResponseCounts{codeOK: 64, "paused": 1},
	}
	format9 := format8
	format9.add(&Row{SoldOutAt: 9, CheckedReserved: 10, PolicyDelta: -11, OtherMissedDemand: 12})
	withDraw := format9
	withDraw.add(&Row{Draw: Draw{StartMillis: 13, Seconds: 14}})
	totals := map[string]Row{dailyTotalOfFormat8: format8, dailyTotalOfFormat9: format9, dailyTotalWithDraw: withDraw}
	for encoded, want := range totals {
		if got, err := decodeDailyTotal([]byte(encoded)); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("decoded %+v (error %v), want %+v", got, err, want)
		}
		if got := encodeDailyTotal(&want); !bytes.Equal(got, []byte(encoded)) {
			t.Errorf("encoded %q, want %q", got, encoded)
		}
	}
}

func FuzzDecodeDailyTotal(f *testing.F) {
	for length := range len(dailyTotalWithDraw) + 1 {
		f.Add([]byte(dailyTotalWithDraw[:length]))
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
