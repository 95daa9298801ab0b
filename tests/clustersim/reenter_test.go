package clustersim

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"testing"
	"time"

	"stockade/internal/testutil/suite"
	"stockade/internal/testutil/testseed"
	"stockade/router/api"
)

const (
	dropUnits       = 120 // the stock of the SKU "shoe"
	dropWaitlistLen = 8
	ordersPerBatch  = 10
)

// callAdmin sends a request to the admin port of a host, and decodes a successful response.
func callAdmin(h *host, method, path string, body, into any) error {
	resp, err := h.call(true, method, path, "", body)
	if err != nil {
		return err
	}
	if resp.status != http.StatusOK {
		return fmt.Errorf("%s %s: %d %s", method, path, resp.status, resp.body)
	}
	return json.Unmarshal(resp.body, into)
}

// mustCallAdmin repeats callAdmin on a random host until it succeeds.
func (sim *simulation) mustCallAdmin(rng *rand.Rand, method, path string, body, into any) {
	sim.eventually(method+" "+path+" succeeds", recoveryTimeout, func() error {
		return callAdmin(sim.randomEntryPoint(rng), method, path, body, into)
	})
}

// reserveDropAndFillWaitlist creates the SKUs "shoe" and "sock", and reserves all shoes for a minute. It returns the IDs of
// the reservations, and those of the waitlist entries in their order.
func (sim *simulation) reserveDropAndFillWaitlist() (reserved, waiting []string) {
	shop := apiClient{sim.t, sim.hosts[0]}
	shop.mustCall(http.StatusCreated, "PUT", "/v1/skus/shoe", "", jsonObject{"on_hand": dropUnits, "max_per_buyer": 10}, nil)
	shop.mustCall(http.StatusCreated, "PUT", "/v1/skus/sock", "", jsonObject{"on_hand": 10 * dropUnits}, nil)
	var created api.Reservation
	for i := range dropUnits / 10 {
		request := api.ReserveRequest{SKU: "shoe", Quantity: 10, BuyerID: fmt.Sprint("early-", i), TTLSeconds: 60}
		shop.mustCall(http.StatusCreated, "POST", "/v1/reservations", "order", request, &created)
		reserved = append(reserved, created.ID)
	}
	for i := range dropWaitlistLen {
		request := api.WaitlistRequest{SKU: "shoe", Quantity: 1, BuyerID: fmt.Sprint("late-", i)}
		shop.mustCall(http.StatusCreated, "POST", "/v1/waitlist", "order", request, &created)
		waiting = append(waiting, created.ID)
		time.Sleep(time.Second) // The entry of another shard must reach the anchor before the next one.
	}
	return reserved, waiting
}

// lostOrder returns an order of one shoe and one sock.
func lostOrder(number int) api.ReenterOrder {
	return api.ReenterOrder{
		IdempotencyKey: fmt.Sprint("restore-", number),
		BuyerID:        fmt.Sprint("buyer-", number),
		Lines:          []api.Line{{SKU: "shoe", Quantity: 1}, {SKU: "sock", Quantity: 1}},
	}
}

// reenter sends a batch until each order has succeeded or lacks stock. It records the IDs by key, and checks that an
// order never gets a second ID.
func (sim *simulation) reenter(rng *rand.Rand, orders []api.ReenterOrder, idByKey map[string]string) {
	sim.eventually("a batch is re-entered", recoveryTimeout, func() (err error) {
		var response api.BatchAnswer
		err = callAdmin(sim.randomEntryPoint(rng), "POST", "/v1/cluster/reenter", api.ReenterRequest{Orders: orders}, &response)
		for i, result := range response.Results {
			key := orders[i].IdempotencyKey
			switch {
			case result.Status >= http.StatusInternalServerError:
				err = fmt.Errorf("order %s: %s", key, result.Problem.Detail)
			case result.Problem != nil && (result.Problem.Code != "insufficient-stock" || idByKey[key] != ""):
				sim.t.Fatalf("order %s with the ID %q was rejected: %+v", key, idByKey[key], result.Problem)
			case result.Problem != nil:
			case idByKey[key] != "" && idByKey[key] != result.Reservation.ID:
				sim.t.Fatalf("order %s has the IDs %s and %s", key, idByKey[key], result.Reservation.ID)
			default:
				idByKey[key] = result.Reservation.ID
			}
		}
		return err
	})
}

// TestReenterAfterRestore restores a sold-out drop whose reservations have expired since the backup, and re-enters more
// orders than there are units while leaders are killed. Each unit must be sold once, and none may go to the waitlist.
func TestReenterAfterRestore(t *testing.T) {
	seed := testseed.Seed(t)
	for _, l := range []layout{grown, threeNodes} {
		t.Run(string(l), func(t *testing.T) {
			if l != grown {
				suite.Require(t, suite.Full)
			}
			inVirtualTime(t, func(t *testing.T) {
				rng := rand.New(rand.NewPCG(seed, 11))
				backup, waiting := backUpSoldOutDrop(t, seed, l)
				time.Sleep(2 * time.Minute) // The reservations in the backup expire.

				sim := newSimulation(t, restoreSeed(seed))
				defer sim.close()
				sim.waitUntilHealthy()
				sim.eventually("the backup is restored", startTimeout, func() error {
					_, err := sim.hosts[0].runningNode().Restore(context.Background(), bytes.NewReader(backup))
					return err
				})
				sim.reenterWhileLeadersFail(rng)
				for i, id := range waiting {
					var entry api.Reservation
					sim.mustCallAdmin(rng, "GET", "/v1/reservations/"+id, nil, &entry)
					if entry.Status != api.StatusWaiting || entry.Place != int64(i+1) {
						t.Errorf("waitlist entry %d is %+v, want it to keep its position", i+1, entry)
					}
				}
				sim.checkReplicasAgree()
			})
		})
	}
}

// backUpSoldOutDrop returns the backup of a cluster after reserveDropAndFillWaitlist, and the IDs of the waitlist entries.
func backUpSoldOutDrop(t *testing.T, seed uint64, l layout) (backup []byte, waiting []string) {
	sim := newSimulation(t, seed)
	defer sim.close()
	sim.useLayout(l)
	sim.waitUntilHealthy()
	if l == grown {
		sim.growAndSplit()
	}
	_, waiting = sim.reserveDropAndFillWaitlist()
	var file bytes.Buffer
	if err := sim.hosts[0].runningNode().Backup(context.Background(), &file); err != nil {
		t.Fatal(err)
	}
	return file.Bytes(), waiting
}

// reenterWhileLeadersFail re-enters more orders than there are shoes, and kills a leader during every fourth batch. It
// then sends all orders again, and checks the stock.
func (sim *simulation) reenterWhileLeadersFail(rng *rand.Rand) {
	var orders []api.ReenterOrder
	for number := range dropUnits + ordersPerBatch {
		orders = append(orders, lostOrder(number))
	}
	idByKey := make(map[string]string)
	for i, batch := range slices.Collect(slices.Chunk(orders, ordersPerBatch)) {
		if i%4 != 1 {
			sim.reenter(rng, batch, idByKey)
			continue
		}
		leader, killed := sim.waitForLeader(rng.IntN(grownActiveShards)), make(chan error, 1)
		time.AfterFunc(time.Duration(rng.Int64N(int64(20*time.Millisecond))), func() { killed <- leader.kill() })
		sim.reenter(rng, batch, idByKey)
		if err := <-killed; err != nil {
			sim.t.Fatal(err)
		}
		sim.waitUntilHealthy()
	}
	if len(idByKey) != dropUnits {
		sim.t.Errorf("%d orders were entered, want one for each of the %d units", len(idByKey), dropUnits)
	}
	sim.reenter(rng, orders, idByKey)
	for _, sku := range []string{"shoe", "sock"} {
		if sums := sim.readReconciliation(sku); !sums.Balanced || sums.Committed != dropUnits || sums.Reserved != 0 {
			sim.t.Errorf("the stock reconciliation of %s is %+v, want %d committed units and none reserved", sku, sums, dropUnits)
		}
	}
}

// TestReenteredOrderSeesFreedUnits frees units in one shard after another, and re-enters an order that has just been
// rejected. Unlike a reservation, the order must not be rejected from a view of the stock that predates its arrival.
func TestReenteredOrderSeesFreedUnits(t *testing.T) {
	seed := testseed.Seed(t)
	inVirtualTime(t, func(t *testing.T) {
		rng := rand.New(rand.NewPCG(seed, 11))
		sim := newSimulation(t, seed)
		defer sim.close()
		sim.waitUntilHealthy()
		reserved, _ := sim.reserveDropAndFillWaitlist()
		sim.mustCallAdmin(rng, "POST", "/v1/cluster/stop-sales", nil, &api.Sales{})
		idByKey := make(map[string]string)
		for number, id := range reserved {
			order := lostOrder(number)
			order.Lines = []api.Line{{SKU: "shoe", Quantity: 10}}
			if sim.reenter(rng, []api.ReenterOrder{order}, idByKey); len(idByKey) != number {
				t.Fatalf("order %d was entered although all units are taken", number)
			}
			cancel := api.ActionsRequest{Actions: []api.Action{{Op: api.ActionCancel, ID: id}}}
			sim.mustCallAdmin(rng, "POST", "/v1/actions/batch", cancel, &api.BatchAnswer{})
			if sim.reenter(rng, []api.ReenterOrder{order}, idByKey); len(idByKey) != number+1 {
				t.Fatalf("order %d was rejected after its units were freed", number)
			}
		}
	})
}
