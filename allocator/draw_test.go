package allocator

import (
	"cmp"
	"encoding/binary"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
)

const (
	launchStart      = Millis(1_795_802_400_000)
	launchDrawLength = Millis(60_000)
)

// TestTurnVectors pins the turns, which replicas of all releases must agree on. Never change these values.
func TestTurnVectors(t *testing.T) {
	text := BuyerHash([]byte("0123456789abcdef"))
	for _, v := range []struct {
		buyer                BuyerHash
		starts, length, want Millis
	}{
		{BuyerHash{0: 1}, launchStart, 60_000, 38_480},
		{BuyerHash{15: 1}, launchStart, 60_000, 49_398},
		{BuyerHash{0: 1}, launchStart + 1, 60_000, 39_785},
		{BuyerHash{0: 1}, launchStart, 1000, 641},
		{text, launchStart, 600_000, 566_815},
		{text, MaxLogTime, MaxDrawLength, 80_650_715},
		{text, 1, 1, 0},
		{text, launchStart, 0, 0},
		{BuyerHash{}, launchStart, 60_000, 60_000},
		{BuyerHash{}, launchStart, 0, 0},
	} {
		policy := Policy{SaleStarts: v.starts, DrawLength: v.length}
		if got := policy.OpensFor(&v.buyer) - v.starts; got != v.want {
			t.Errorf("buyer %x in a draw of %d ms from %d: the turn is after %d ms, want %d", v.buyer, v.length, v.starts, got, v.want)
		}
	}
}

// TestEveryCarrierOfADraw uses a policy without any other optional field, which would hide a missing part.
func TestEveryCarrierOfADraw(t *testing.T) {
	policy := Policy{SaleStarts: launchStart, DrawLength: launchDrawLength}
	messages := []Message{{Kind: MessageReleasedUnits}, {Kind: MessagePolicy, Policy: policy}, {Kind: MessageUnits}}
	for _, c := range []VersionedCommand{&PutSKU{Policy: policy}, &MoveStock{Policy: policy}, &TransferIn{Messages: messages}} {
		if got := c.RequiredRules(); got != Rules10 {
			t.Errorf("%T with a draw requires the rules %d, want %d", c, got, Rules10)
		}
	}
	want := SKUSummary{SKU: "shoe", Policy: policy}
	var got SKUSummary
	for event, err := range DecodeEvents(AppendSKUEvent(nil, &Event{Kind: EventSKUChanged, SKU: want})) {
		if err != nil {
			t.Fatal(err)
		}
		got = event.SKU
	}
	if got != want {
		t.Errorf("the event has the SKU %+v, want %+v", got, want)
	}
}

func randomBuyer(rng *rand.Rand) (buyer BuyerHash) {
	binary.LittleEndian.PutUint64(buyer[:8], rng.Uint64())
	binary.LittleEndian.PutUint64(buyer[8:], rng.Uint64())
	return buyer
}

// checkCount fails if a count of independent events is more than four standard deviations from its expected value.
func checkCount(t *testing.T, what string, got int, want float64) {
	t.Helper()
	if math.Abs(float64(got)-want) > 4*math.Sqrt(want) {
		t.Errorf("%s: got %d buyers, want about %.0f", what, got, want)
	}
}

// TestAdmittedBuyersDouble uses the longest draw, in which the arithmetic is closest to an overflow.
func TestAdmittedBuyersDouble(t *testing.T) {
	const buyersInFirstInterval = 200
	rng := rand.New(rand.NewPCG(1, 1))
	policy := Policy{SaleStarts: launchStart, DrawLength: MaxDrawLength}
	var admitted [drawDoublings]int
	for range buyersInFirstInterval * (1<<drawDoublings - 1) {
		turn := policy.OpensFor(new(randomBuyer(rng)))
		if turn < launchStart || turn >= policy.OpensForAll() {
			t.Fatalf("got the turn %d, want it before that of a request without a buyer, and not before the start", turn)
		}
		admitted[(turn-launchStart)*drawDoublings/MaxDrawLength]++
	}
	for interval, got := range admitted {
		checkCount(t, "an interval of the draw", got, float64(int(buyersInFirstInterval)<<interval))
	}
}

// TestNewStartIsNewDraw checks that an early turn says nothing about the same buyer's turn after a postponement.
func TestNewStartIsNewDraw(t *testing.T) {
	const buyers, earlyShare = 200_000, 255.0 / 4095 // This share has its turn in the first two thirds.
	isEarly := func(buyer *BuyerHash, starts Millis) bool {
		policy := Policy{SaleStarts: starts, DrawLength: launchDrawLength}
		return policy.OpensFor(buyer) < starts+launchDrawLength*2/3
	}
	for _, postponement := range []Millis{1, 1000, 7 * 24 * 3600 * 1000} {
		rng := rand.New(rand.NewPCG(2, 1))
		earlyTwice := 0
		for range buyers {
			if buyer := randomBuyer(rng); isEarly(&buyer, launchStart) && isEarly(&buyer, launchStart+postponement) {
				earlyTwice++
			}
		}
		checkCount(t, "early in both draws", earlyTwice, buyers*earlyShare*earlyShare)
	}
}

// launchCall is a visitor's first call that is not rejected as early.
type launchCall struct {
	at        Millis
	isProgram bool
}

// simulateLaunch returns the calls of a crowd, in the order of their arrival. 30% of the visitors have left. Of the
// others, 5% are programs, which call in a loop and thus arrive exactly when the sale opens for them. A person's page
// calls 0.1 to 1 second after that time.
func simulateLaunch(rng *rand.Rand, policy *Policy, visitors int) []launchCall {
	calls := make([]launchCall, visitors*70/100)
	for i := range calls {
		call := launchCall{at: policy.OpensFor(new(randomBuyer(rng))), isProgram: i%20 == 0}
		if !call.isProgram {
			call.at += Millis(100 + rng.IntN(901))
		}
		calls[i] = call
	}
	slices.SortFunc(calls, func(a, b launchCall) int { return cmp.Compare(a.at, b.at) })
	return calls
}

func TestProgramsGainLittleInADraw(t *testing.T) {
	const launches, visitors, units = 200, 3000, 100
	shareOfPrograms := func(drawLength Millis) float64 {
		rng := rand.New(rand.NewPCG(3, 1))
		won := 0
		for launch := range Millis(launches) {
			policy := Policy{SaleStarts: launchStart + launch*3_600_000, DrawLength: drawLength}
			for _, winner := range simulateLaunch(rng, &policy, visitors)[:units] {
				if winner.isProgram {
					won++
				}
			}
		}
		return float64(won) / (launches * units)
	}
	withDraw, withoutDraw := shareOfPrograms(launchDrawLength), shareOfPrograms(0)
	t.Logf("programs won %.1f%% of the units with a draw, and %.1f%% without", 100*withDraw, 100*withoutDraw)
	if withDraw > 0.07 || withoutDraw < 0.99 {
		t.Error("want at most 7% with a draw, and nearly all units without one")
	}
}

func TestLargeCrowdSellsOutEarly(t *testing.T) {
	const visitors, units = 1_000_000, 1000
	const pageLag = 3000 // A page still calls this long after the sellout, because its stock levels are cached.
	policy := Policy{SaleStarts: launchStart, DrawLength: launchDrawLength}
	calls := simulateLaunch(rand.New(rand.NewPCG(4, 1)), &policy, visitors)
	soldOutAt := calls[units-1].at
	callers := slices.IndexFunc(calls, func(call launchCall) bool { return call.at > soldOutAt+pageLag })
	t.Logf("sold out after %d of %d ms, and %d visitors called", soldOutAt-launchStart, launchDrawLength, callers)
	if soldOutAt > launchStart+launchDrawLength/3 || callers < 0 || callers >= visitors/100 {
		t.Error("want a sellout within a third of the draw, and calls from fewer than 1% of the visitors")
	}
}
