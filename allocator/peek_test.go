package allocator

import "testing"

func TestPeekResults(t *testing.T) {
	short := Result{Code: CodeInsufficientStock, SKU: "a", Shortages: []Shortage{{SKU: "a", Requested: 2}}}.AppendTo(nil)
	plain := Result{Code: CodeKeyReused, At: 5}.AppendTo(nil)
	if ResultCode(short) != CodeInsufficientStock || !ResultHasShortages(short) {
		t.Errorf("%v, %v", ResultCode(short), ResultHasShortages(short))
	}
	if ResultCode(plain) != CodeKeyReused || ResultHasShortages(plain) {
		t.Errorf("%v, %v", ResultCode(plain), ResultHasShortages(plain))
	}
	for _, none := range [][]byte{nil, {}, {1}, {1, 2}, {9, 0, 0xff, 0}, {1, 200, 0}} {
		if ResultCode(none).String() != "invalid" || ResultHasShortages(none) {
			t.Errorf("%x: %v, %v", none, ResultCode(none), ResultHasShortages(none))
		}
	}
}
