package allocator

import "testing"

func TestPeekResults(t *testing.T) {
	short := Result{Code: CodeInsufficientStock, SKU: "a", Shortages: []Shortage{{SKU: "a", Requested: 2}}}.AppendTo(nil)
	plain := Result{Code: CodeKeyReused, At: 5}.AppendTo(nil)
	if ResultCode(short) != CodeInsufficientStock || !ResultHasShortages(short) {
		t.Errorf("got code %v and shortages %v, want insufficient-stock and true", ResultCode(short), ResultHasShortages(short))
	}
	if ResultCode(plain) != CodeKeyReused || ResultHasShortages(plain) {
		t.Errorf("got code %v and shortages %v, want idempotency-key-reused and false", ResultCode(plain), ResultHasShortages(plain))
	}
	for _, malformed := range [][]byte{nil, {}, {1}, {1, 2}, {9, 0, 0xff, 0}, {1, 200, 0}} {
		if ResultCode(malformed).String() != "invalid" || ResultHasShortages(malformed) {
			t.Errorf("malformed result %x has code %v and shortages %v, want invalid and false", malformed, ResultCode(malformed), ResultHasShortages(malformed))
		}
	}
}

func TestPeekReservationInResult(t *testing.T) {
	reservation := Reservation{
		ID: ReservationID{Seq: 7}, Status: StatusConfirmed, Ended: 1 << 40, BuyerID: "ann", Reference: "cart-1",
		Lines: []Line{{SKU: "a", Quantity: 1}, {SKU: "b", Quantity: 2}},
	}
	replay := Result{Reservation: reservation, Replayed: true}.AppendTo(nil)
	if !ResultIsReplay(replay) || ResultLineCount(replay) != 2 {
		t.Errorf("got replay %v and %d lines, want true and 2", ResultIsReplay(replay), ResultLineCount(replay))
	}
	for _, other := range [][]byte{nil, Result{Code: CodeKeyReused}.AppendTo(nil)} {
		if ResultIsReplay(other) || ResultLineCount(other) != 0 {
			t.Errorf("%x has replay %v and %d lines, want false and 0", other, ResultIsReplay(other), ResultLineCount(other))
		}
	}
}

func TestEveryCommandKindHasAName(t *testing.T) {
	seen := make(map[string]bool)
	for i, factory := range commandFactories {
		if factory == nil {
			continue
		}
		name := Kind(i).Name()
		if name == "" || seen[name] {
			t.Errorf("kind %d has the name %q, want a unique entry in kindNames", i, name)
		}
		seen[name] = true
	}
}

// Shard 0 must recognize the retry of a reset that it applied before a split, although the buyer has moved since.
func TestKeyAndBuyerOfReset(t *testing.T) {
	for _, want := range []Key{{}, {7}} {
		reset := CountBuyerUnits{SKU: "a", Buyer: BuyerHash{1}, Reset: true, LimitGroup: NewLimitGroup("shoes"), Key: want}
		if key, buyer, ok := KeyAndBuyerOf(reset.AppendTo(nil)); key != want || buyer != reset.Buyer || !ok {
			t.Errorf("KeyAndBuyerOf returned %v, %v and %v, want %v, %v and true", key, buyer, ok, want, reset.Buyer)
		}
	}
}
