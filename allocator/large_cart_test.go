package allocator

import (
	"bytes"
	"fmt"
	"reflect"
	"testing"
)

// cartSizes are the numbers of lines at which an encoding changes its length or could overflow.
var cartSizes = []int{1, MaxLinesFormat5, MaxLinesFormat5 + 1, 126, 127, 128, 256, MaxLines}

// longestLines returns n sorted lines with the longest possible encoding.
func longestLines(prefix byte, n int) []Line {
	lines := make([]Line, n)
	for i := range lines {
		lines[i] = Line{SKU: SKU(fmt.Sprintf("%c%0*d", prefix, MaxSKULen-1, i)), Quantity: MaxQuantity}
	}
	return lines
}

func TestResultsOfLargeCartsRoundTrip(t *testing.T) {
	for _, n := range cartSizes {
		lines := longestLines('a', n)
		for name, reservation := range map[string]Reservation{
			"backordered": {Status: StatusReserved, Lines: lines, Backordered: lines, Revision: 2},
			"filled":      {Lines: lines, Shipped: lines, Returned: lines, PreorderFilledAt: 127},
			"unshipped":   {Lines: lines, Unshipped: lines, UnshippedKnown: true},
			"shipped":     {Lines: lines, Shipped: lines, UnshippedKnown: true},
			"in an event": {Lines: lines[:1], Shipped: lines, Unshipped: longestLines('b', n), UnshippedKnown: true},
		} {
			want := Result{Reservation: reservation}
			var got Result
			if err := DecodeResult(want.AppendTo(nil), &got); err != nil || !reflect.DeepEqual(got, want) {
				t.Errorf("%d lines, %s: the decoded result differs from the original (error: %v)", n, name, err)
			}
		}
	}
}

func TestCommandsOfLargeCartsRoundTripAndRequireRules6(t *testing.T) {
	key, id := Key{1}, ReservationID{Seq: 1}
	for _, n := range cartSizes {
		lines := longestLines('a', n)
		last := NewLineSet(n - 1)
		for _, command := range []Command{
			&Reserve{Key: key, Lines: lines, HasAlternatives: true, NoBackorder: last},
			&Change{Key: key, ID: id, Lines: lines, HasAlternatives: true, NoBackorder: last},
			&Exchange{Key: key, ID: id, Lines: lines, NoBackorder: last},
			&Exchange{Key: key, ID: id, RemovedLines: lines},
			&Confirm{ID: id, Lines: lines},
			&Return{ID: id, Lines: lines},
			&Ship{ID: id, Lines: lines},
		} {
			got, err := DecodeCommand(command.AppendTo(nil))
			if err != nil || !reflect.DeepEqual(got, command) {
				t.Errorf("%d lines: the decoded %T differs from the original (error: %v)", n, command, err)
			}
			rules, want := command.(VersionedCommand).RequiredRules(), rules6If(n > MaxLinesFormat5)
			if rules != want {
				t.Errorf("%d lines: %T requires the rules version %d, want %d", n, command, rules, want)
			}
		}
	}
}

// TestLongestCommandAcceptsClusterAvailable checks MaxCommandLen, and that a leader can still append to a command
// that ends with Bundles.
func TestLongestCommandAcceptsClusterAvailable(t *testing.T) {
	want := &Exchange{
		Key:          Key{1},
		ID:           ReservationID{Seq: 1},
		Lines:        longestLines('a', MaxLines),
		RemovedLines: longestLines('b', MaxLines),
		Bundles:      longestLines('c', MaxLines),
		NoBackorder:  NewLineSet(0, MaxLines-1),
	}
	encoded := want.AppendTo(nil)
	want.ClusterAvailable = ClusterAvailable{SKU: want.Lines[0].SKU, Units: MaxOnHand}
	got, err := DecodeCommand(want.ClusterAvailable.AppendTo(encoded))
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("the decoded command differs from the original (error: %v)", err)
	}
}

func TestLineSet(t *testing.T) {
	for _, position := range []int{0, 31, 32, 39, 40, MaxLines - 1} {
		set := NewLineSet(position)
		for i := range MaxLines {
			if set.Has(i) != (i == position) || set.IsZero() {
				t.Fatalf("the set of %d: Has(%d) is %v and IsZero is %v", position, i, set.Has(i), set.IsZero())
			}
		}
	}
	x := coder{encoding: true}
	set := NewLineSet(0, 31)
	x.lineSet(&set)
	if want := []byte{0x81, 0x80, 0x80, 0x80, 0x08}; !bytes.Equal(x.out, want) {
		t.Errorf("the encoding is %x, want %x as in format 5", x.out, want)
	}
}

func TestCartAttemptKeyDependsOnBundles(t *testing.T) {
	cart := Reserve{Key: Key{1}, HasAlternatives: true, Lines: longestLines('a', 2)}
	plain, _ := CartAttemptKey(cart.AppendTo(nil))
	cart.Bundles = longestLines('b', 1)
	if bundled, _ := CartAttemptKey(cart.AppendTo(nil)); bundled == plain {
		t.Error("carts with and without a bundle have the same key, want different keys")
	}
}

func TestUntrackedSKUIsNeverSoldOut(t *testing.T) {
	event := Event{Kind: EventSKUCreated, SKU: SKUSummary{SKU: "postage", Policy: Policy{Untracked: true}}}
	for got, err := range DecodeEvents(AppendSKUEvent(nil, &event)) {
		if err != nil || !got.SKU.Policy.Untracked {
			t.Errorf("the decoded event has the policy %+v and the error %v, want an untracked SKU", got.SKU.Policy, err)
		}
	}
}
