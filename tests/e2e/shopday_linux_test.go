package e2e

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"stockade/internal/testutil/await"
	"stockade/internal/testutil/clitest"
	"stockade/internal/testutil/testfile"
	"stockade/internal/testutil/testseed"
	"stockade/router/api"
	"stockade/tests/harness/apitest"
	"stockade/tests/harness/proctest"
)

const (
	defaultShopDays   = 2 // SHOP_DAYS overrides this.
	shopDaysEnv       = "SHOP_DAYS"
	shopCount         = 10
	shopActionsPerDay = 80

	nightDuration = 12 * time.Hour // longer than the retention period

	// settleTimeout limits how long messages between shards may take.
	settleTimeout = clitest.Timeout
)

// TestShopDay simulates several days of small shops that share one cluster, once with one active shard and once
// with three. Each shop performs random shop and warehouse operations while nodes are killed. It retries many of
// them: concurrently, on another node, later, and on the following days, after the retention period. A model of
// each shop predicts every response and the exact stock. Half of the shops also have large carts. Waitlists,
// backorders and bundles are not covered.
//
// To simulate a night, the test kills all nodes and restarts them with clocks that are 12 hours ahead. Log time
// follows the wall clocks if all nodes were down.
func TestShopDay(t *testing.T) {
	t.Parallel()
	if runtime.GOARCH != "amd64" {
		t.Skip("patches the clocks of processes with machine code for amd64")
	}
	seed := testseed.Seed(t, shopDaysEnv)
	days := int(numberFromEnv(t, shopDaysEnv, defaultShopDays))
	for _, activeShards := range []int{1, 3} {
		t.Run(fmt.Sprint(activeShards, " active shards"), func(t *testing.T) {
			t.Parallel() // The CPU is idle while nodes start and elect leaders.
			s := newShopCluster(t, seed, activeShards)
			for day := range days {
				if day > 0 {
					s.runNight()
				}
				s.runDay(day)
			}
			s.logResponseCounts()
		})
	}
}

// shopCluster is a cluster with the shops that use it.
type shopCluster struct {
	t            *testing.T
	rand         *rand.Rand
	nodes        []*proctest.Process
	activeShards int
	clockOffset  time.Duration // how far the nodes' clocks are ahead of this machine's
	nightStarts  []time.Time
	shops        []*modelShop
	requestCount atomic.Int64
}

func newShopCluster(t *testing.T, seed uint64, activeShards int) *shopCluster {
	t.Helper()
	s := &shopCluster{
		t:            t,
		rand:         rand.New(rand.NewPCG(seed, 0)),
		activeShards: activeShards,
		nodes:        proctest.NewNodes(t.TempDir(), "--in-use", strconv.Itoa(activeShards), "--timer-slack", "0"),
	}
	t.Cleanup(func() {
		for _, p := range s.nodes {
			if p.IsRunning() {
				p.Kill(t)
			}
		}
	})
	s.startNodes()
	apitest.MustCall(t, http.StatusCreated, http.MethodPut, s.nodes[0].Ops, "/v1/skus/crowd", "", map[string]any{"on_hand": 1_000_000})
	for i := range shopCount {
		s.shops = append(s.shops, &modelShop{
			shopCluster:    s,
			name:           fmt.Sprint("shop", i),
			rand:           rand.New(rand.NewPCG(seed, uint64(i+1))),
			responseCounts: map[string]int{},
		})
	}
	for i, lines := range shopCartSizes {
		s.shops[i].largeCartLines = lines
	}
	return s
}

// startNodes starts the nodes that are not running, and sets their clocks ahead by clockOffset.
func (s *shopCluster) startNodes() {
	s.t.Helper()
	for _, p := range s.nodes {
		if p.IsRunning() {
			continue
		}
		p.Start(s.t)
		await.Eventually(s.t, "the program is in memory", func() error {
			if maps := testfile.Read(s.t, fmt.Sprintf("/proc/%d/maps", p.Cmd.Process.Pid)); !strings.Contains(maps, "[vdso]") {
				return errors.New(maps)
			}
			return nil
		})
		advanceClock(s.t, p, int32(s.clockOffset/time.Second))
	}
	proctest.StartAll(s.t, s.nodes)
}

// runDay runs one day in all shops, while it kills and restarts random nodes.
func (s *shopCluster) runDay(day int) {
	s.t.Helper()
	var open sync.WaitGroup
	var left atomic.Int64
	for _, shop := range s.shops {
		left.Add(1)
		open.Go(func() {
			defer left.Add(-1)
			shop.runDay(day)
		})
	}
	for left.Load() > 0 {
		for _, i := range s.rand.Perm(len(s.nodes))[:1+s.rand.IntN(len(s.nodes))] {
			s.nodes[i].Kill(s.t)
		}
		s.startNodes()
		busy := s.requestCount.Load() + shopCount*shopActionsPerDay/3
		await.EventuallyWithin(s.t, "the shops make progress", 2*clitest.Timeout, func() error {
			if left.Load() > 0 && s.requestCount.Load() < busy {
				return errors.New("the shops have sent too few requests")
			}
			return nil
		})
	}
	open.Wait()
}

// runNight ends a day, and advances the clocks by nightDuration. It returns when every record that can be purged
// has been purged.
func (s *shopCluster) runNight() {
	s.t.Helper()
	s.forEachShop((*modelShop).endOpenOrders)
	last := s.fillRecordPages()
	s.forEachShop((*modelShop).runEvening)
	for _, p := range s.nodes {
		p.Kill(s.t)
	}
	s.nightStarts = append(s.nightStarts, time.Now().Add(s.clockOffset+nightDuration/4))
	s.clockOffset += nightDuration
	s.startNodes()
	for _, id := range last {
		await.Eventually(s.t, "the reservation is purged", func() error {
			resp, err := apitest.Call(http.MethodGet, s.nodes[0].HTTP, "/v1/reservations/"+id, "", nil)
			if err == nil && resp.Status != http.StatusNotFound {
				err = fmt.Errorf("%d %s", resp.Status, resp.Body)
			}
			return err
		})
	}
}

// logResponseCounts logs how often each kind of request received each response.
func (s *shopCluster) logResponseCounts() {
	all := map[string]int{}
	for _, shop := range s.shops {
		for what, n := range shop.responseCounts {
			all[what] += n
		}
	}
	for _, what := range slices.Sorted(maps.Keys(all)) {
		s.t.Logf("%5d %s", all[what], what)
	}
}

// forEachShop calls do for all shops concurrently, and waits for them.
func (s *shopCluster) forEachShop(do func(*modelShop)) {
	var all sync.WaitGroup
	for _, shop := range s.shops {
		all.Go(func() { do(shop) })
	}
	all.Wait()
}

// fillRecordPages creates and cancels enough reservations to fill every page that contains a record of a shop,
// because only full pages are purged. It returns one reservation ID per shard that is purged after the shops'
// records.
func (s *shopCluster) fillRecordPages() (last map[int]string) {
	s.t.Helper()
	const crowd = 1000 // more than a page for each shard
	for range 2 {
		reserve := make([]api.ReserveBatchItem, crowd)
		for i := range reserve {
			reserve[i] = api.ReserveBatchItem{IdempotencyKey: fmt.Sprint("crowd-", s.rand.Uint64()), ReserveRequest: api.ReserveRequest{SKU: "crowd", Quantity: 1}}
		}
		held, cancel := s.retryBatch("/v1/reservations/batch", api.ReserveBatchRequest{Reservations: reserve}), make([]api.Action, crowd)
		last = map[int]string{}
		for i, r := range held {
			cancel[i] = api.Action{Op: api.ActionCancel, ID: r.Reservation.ID}
			if shard := shardOfID(r.Reservation.ID); last[shard] == "" {
				last[shard] = r.Reservation.ID
			}
		}
		s.retryBatch("/v1/actions/batch", api.ActionsRequest{Actions: cancel})
	}
	return last
}

// retryBatch retries a batch until all its items succeed, and returns their results.
func (s *shopCluster) retryBatch(path string, body any) []api.BatchResult {
	s.t.Helper()
	var got api.BatchAnswer
	await.Eventually(s.t, path, func() error {
		resp, err := apitest.Call(http.MethodPost, s.nodes[0].HTTP, path, "", body)
		if err != nil || resp.Status != http.StatusOK {
			return errors.Join(err, fmt.Errorf("%d %s", resp.Status, resp.Body))
		}
		resp.Decode(s.t, &got)
		if i := slices.IndexFunc(got.Results, func(r api.BatchResult) bool { return r.Reservation == nil }); i >= 0 {
			return fmt.Errorf("%+v", got.Results[i].Problem)
		}
		return nil
	})
	return got.Results
}

// runDay runs one day in the shop.
func (s *modelShop) runDay(day int) {
	s.day = day
	if day == 0 {
		s.createSKUs()
	} else {
		s.runMorning()
	}
	for range shopActionsPerDay {
		if s.failed {
			return
		}
		s.runRandomAction()
		if s.rand.IntN(4) == 0 {
			s.checkStock()
		}
	}
	s.checkAll()
}

// endOpenOrders confirms or cancels all open orders, so that they do not keep their pages from being purged.
func (s *modelShop) endOpenOrders() {
	for _, o := range s.orders {
		switch {
		case s.failed || o.status != api.StatusReserved:
		case s.rand.IntN(2) == 0:
			s.cancelOrder(o)
		default:
			s.confirm(o, nil, 0, map[string]any{})
		}
	}
}

// runEvening runs a few more actions after the pages were filled.
func (s *modelShop) runEvening() {
	for range shopActionsPerDay / 10 {
		if !s.failed {
			s.runRandomAction()
		}
	}
	s.checkAll()
}

// runMorning marks the orders that expired during the night, and retries all operations and orders of the earlier
// days.
func (s *modelShop) runMorning() {
	for _, o := range s.orders {
		if o.status == api.StatusReserved && !o.extended {
			o.status, o.endedDay = api.StatusExpired, s.day
		}
	}
	s.checkAll()
	for _, i := range s.rand.Perm(len(s.operations)) {
		if !s.failed {
			s.sendAndCheck(s.operations[i])
			s.restockShortfalls()
		}
	}
	for _, i := range s.rand.Perm(len(s.orders)) {
		if !s.failed {
			s.sendReserve(s.orders[i])
		}
	}
	s.checkAll()
}
