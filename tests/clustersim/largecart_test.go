package clustersim

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"stockade/internal/testutil/suite"
	"stockade/internal/testutil/testseed"
	"stockade/router"
	"stockade/router/api"
)

const (
	// largestCart is the documented limit on the lines of a cart, and maxShortEventBytes the limit on an event for a
	// consumer that does not ask for the full form.
	largestCart        = 2000
	maxShortEventBytes = 60 << 10

	wholesaleStock = 10 // units per SKU
	// wholesaleKillWindow is about the virtual time that a request needs, so that many kills interrupt one.
	wholesaleKillWindow = 100 * time.Millisecond
)

// wholesaleSteps is the life of an order after its creation with two units in each line. Each step has the same
// quantity in all lines.
var wholesaleSteps = []struct {
	operation string
	quantity  int64
}{
	{"change", 4}, {"confirm", 3}, {"exchange", 1}, {"ship", 3}, {"cancel-shipment", 1}, {"return", 1},
}

// TestLargeCartsSurviveKills sells carts with the largest number of lines while leaders are killed, and retries each
// request. Every request must take effect exactly once. The result must be the same in the events, after a node has
// caught up from a snapshot, after a power failure, and in a cluster that was restored from a backup.
func TestLargeCartsSurviveKills(t *testing.T) {
	suite.Require(t, suite.Full)
	seed := testseed.Seed(t)
	for _, activeShards := range []int{1, defaultShards} {
		t.Run(fmt.Sprint(activeShards, " active shards"), func(t *testing.T) {
			var orders []api.Reservation
			var saved savedBackup
			inVirtualTime(t, func(t *testing.T) {
				w := openWholesaler(t, seed, defaultHosts, activeShards)
				defer w.closeAndDrain()
				w.createSKUs()
				orders = w.sellWhileReadingEvents()
				w.catchUpFromSnapshot()
				w.powerCycleAll()
				w.checkReplicasAgree()
				w.checkOrdersAndStock(orders)
				saved = w.takeBackup(w.random, false)
			})
			if t.Failed() {
				return
			}
			inVirtualTime(t, func(t *testing.T) {
				w := openWholesaler(t, restoreSeed(seed), 1, activeShards)
				defer w.closeAndDrain()
				w.eventually("the backup is restored", startTimeout, func() error {
					_, err := w.hosts[0].runningNode().Restore(context.Background(), bytes.NewReader(saved.backup))
					return err
				})
				w.checkOrdersAndStock(orders)
			})
		})
	}
}

// A wholesaler is a cluster that sells all its SKUs in each cart.
type wholesaler struct {
	*simulation
	random *rand.Rand
}

func openWholesaler(t *testing.T, seed uint64, hosts, activeShards int) *wholesaler {
	sim := newSimulation(t, seed)
	sim.cluster = newCluster(t, seed, hosts, defaultShards)
	sim.baseConfig.InUse = activeShards
	sim.baseConfig.Storage.Snapshots.Entries = 8
	sim.baseConfig.Storage.Snapshots.Trailing = 4
	if err := sim.openAll(); err != nil {
		t.Fatal(err)
	}
	return &wholesaler{simulation: sim, random: rand.New(rand.NewPCG(seed, 13))}
}

// closeAndDrain stops the cluster, and waits until the requests of killed nodes have given up.
func (w *wholesaler) closeAndDrain() {
	w.close()
	<-time.After(abandonedRequestTime)
}

// wholesaleSKU returns a name that is long enough to make the events of a cart exceed maxShortEventBytes.
func wholesaleSKU(i int) string { return fmt.Sprintf("wholesale-article-%04d", i) }

// wholesaleLines returns a line with the given quantity for each of the first SKUs.
func wholesaleLines(count int, quantity int64) []api.Line {
	lines := make([]api.Line, count)
	for i := range lines {
		lines[i] = api.Line{SKU: wholesaleSKU(i), Quantity: quantity}
	}
	return lines
}

func (w *wholesaler) createSKUs() {
	w.forEachSKU(func(sku string) error {
		return w.retry(http.MethodPut, "/v1/skus/"+sku, sku, jsonObject{"on_hand": wholesaleStock}, nil)
	})
}

func (w *wholesaler) forEachSKU(do func(sku string) error) {
	w.t.Helper()
	err := router.InParallel(concurrentPartCalls, largestCart, func(i int) error { return do(wholesaleSKU(i)) })
	if err != nil {
		w.t.Fatal(err)
	}
}

// retry sends a request to each host in turn until it has a final response, which must be a success. It decodes the
// body if into is not nil.
func (w *wholesaler) retry(method, path, key string, body, into any) error {
	deadline := time.Now().Add(retryTimeout)
	for attempt := 0; ; attempt++ {
		response, err := w.hosts[attempt%len(w.hosts)].call(strings.HasPrefix(path, "/v1/skus"), method, path, key, body)
		status := response.status
		transient := err != nil || status >= http.StatusInternalServerError || status == http.StatusTooManyRequests
		switch {
		case transient && time.Now().Before(deadline):
			<-time.After(100 * time.Millisecond)
		case status/100 != 2:
			return errors.Join(fmt.Errorf("%s %s returned %d %.500s, want success", method, path, status, response.body), err)
		case into == nil:
			return nil
		default:
			return json.Unmarshal(response.body, into)
		}
	}
}

// postDuringKill sends a request until it succeeds. Half of the time, the leader of a shard is killed meanwhile. It
// then retries the request once more, like a client that has lost the response.
func (w *wholesaler) postDuringKill(path, key string, body any) (order api.Reservation) {
	victim := w.waitForLeader(w.random.IntN(w.baseConfig.InUse))
	result := make(chan error, 1)
	go func() { result <- w.retry(http.MethodPost, path, key, body, nil) }()
	if w.random.IntN(2) == 0 {
		<-time.After(time.Duration(w.random.Int64N(int64(wholesaleKillWindow))))
		if err := victim.kill(); err != nil {
			w.t.Error(err)
		}
	}
	err := <-result
	if err == nil {
		w.waitUntilHealthy()
		err = w.retry(http.MethodPost, path, key, body, &order)
	}
	if err != nil {
		w.t.Fatal(err)
	}
	return order
}

// sell takes one order through wholesaleSteps and leaves another one open. It returns their final states.
func (w *wholesaler) sell() []api.Reservation {
	reserve := func(buyer string) api.Reservation {
		request := api.ReserveRequest{Lines: wholesaleLines(largestCart, 2), BuyerID: buyer, TTLSeconds: 900}
		return w.postDuringKill("/v1/reservations", "order-of-"+buyer, request)
	}
	sold := reserve("ann")
	for _, step := range wholesaleSteps {
		key, body := step.operation, jsonObject{"lines": wholesaleLines(largestCart, step.quantity)}
		switch step.operation {
		case "confirm":
			key = ""
		case "cancel-shipment":
			body["happened_at"] = api.TimeOf(time.Now())
		case "return":
			body["from"] = api.FromShipped
		}
		sold = w.postDuringKill("/v1/reservations/"+sold.ID+"/"+step.operation, key, body)
	}
	for name, list := range map[string]struct {
		lines []api.Line
		want  int64
	}{"sold": {sold.Lines, 3}, "shipped": {sold.Shipped, 2}, "returned": {sold.Returned, 1}} {
		if !slices.Equal(list.lines, wholesaleLines(largestCart, list.want)) {
			w.t.Errorf("the %s lines are %.300s, want %d units of each SKU", name, fmt.Sprint(list.lines), list.want)
		}
	}
	open := reserve("bob")
	open.StatusNow = ""
	return []api.Reservation{sold, open}
}

// sellWhileReadingEvents calls sell, and checks the events in their full and their short form.
func (w *wholesaler) sellWhileReadingEvents() []api.Reservation {
	full, short := &eventReader{sim: w.simulation, cursor: "0", full: true}, &eventReader{sim: w.simulation, cursor: "0"}
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	var reading sync.WaitGroup
	for i, reader := range []*eventReader{full, short} {
		reading.Go(func() { reader.follow(ctx, rand.New(rand.NewPCG(w.seed, uint64(i)))) })
	}
	orders := w.sell()
	<-time.After(10 * time.Second) // The readers catch up.
	stop()
	reading.Wait()

	if full.truncated > 0 || short.truncated == 0 || short.longestLine > maxShortEventBytes {
		w.t.Errorf("%d full and %d short events are truncated, and the longest short event has %d bytes; "+
			"want only short events truncated, to at most %d bytes",
			full.truncated, short.truncated, short.longestLine, maxShortEventBytes)
	}
	for _, order := range orders {
		w.checkSameOrder("the events", full.reservations[order.ID], order)
		if got := short.reservations[order.ID].Status; got != order.Status {
			w.t.Errorf("the short events give %s the status %q, want %q", order.ID, got, order.Status)
		}
	}
	for i := range largestCart {
		if got := full.onHand[wholesaleSKU(i)]; got != wholesaleSums.OnHand {
			w.t.Fatalf("the events give %s %d units on hand, want %d", wholesaleSKU(i), got, wholesaleSums.OnHand)
		}
	}
	return orders
}

// catchUpFromSnapshot keeps a node down until the others have taken a snapshot and dropped the entries that it lacks.
func (w *wholesaler) catchUpFromSnapshot() {
	if err := w.hosts[len(w.hosts)-1].kill(); err != nil {
		w.t.Fatal(err)
	}
	for i := range 60 { // Pausing and resuming writes to the log of each active shard, and changes no stock.
		path := "/v1/skus/" + wholesaleSKU(i/2) + []string{"/pause", "/resume"}[i%2]
		if err := w.retry(http.MethodPost, path, "", nil, nil); err != nil {
			w.t.Fatal(err)
		}
	}
	<-time.After(3 * w.baseConfig.Storage.Snapshots.CheckInterval)
	w.waitUntilHealthy()
	w.checkReplicasAgree()
}

// wholesaleSums is the stock of each SKU after sell. One unit is with the buyer.
var wholesaleSums = api.Sums{
	Booked: wholesaleStock - 1, OnHand: wholesaleStock - 1, Reserved: 2, Committed: 2, Available: wholesaleStock - 5,
}

func (w *wholesaler) checkOrdersAndStock(orders []api.Reservation) {
	for _, want := range orders {
		var got api.Reservation
		if err := w.retry(http.MethodGet, "/v1/reservations/"+want.ID, "", nil, &got); err != nil {
			w.t.Fatal(err)
		}
		w.checkSameOrder("the cluster", got, want)
	}
	w.forEachSKU(func(sku string) error {
		var got api.Audit
		if err := w.retry(http.MethodGet, "/v1/skus/"+sku+"/audit", "", nil, &got); err != nil {
			return err
		}
		got.Available += got.InTransit
		got.InTransit = 0
		if !got.Balanced || got.Sums != wholesaleSums {
			return fmt.Errorf("the stock reconciliation is %+v, want it balanced with %+v", got, wholesaleSums)
		}
		return nil
	})
}

func (w *wholesaler) checkSameOrder(source string, got, want api.Reservation) {
	if !reflect.DeepEqual(got, want) {
		w.t.Errorf("according to %s, the order is\n%s\nwant\n%s", source, describeOrder(got), describeOrder(want))
	}
}

// describeOrder formats a reservation with only the length and the last line of each list.
func describeOrder(r api.Reservation) string {
	var lengths []int
	for _, lines := range []*[]api.Line{&r.Lines, &r.Shipped, &r.Returned} {
		lengths = append(lengths, len(*lines))
		*lines = (*lines)[max(0, len(*lines)-1):]
	}
	return fmt.Sprintf("%+v with lists of %v lines", r, lengths)
}
