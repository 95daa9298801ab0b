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

	"stockade/internal/testutil/apitest"
	"stockade/internal/testutil/await"
	"stockade/internal/testutil/clitest"
	"stockade/internal/testutil/testfile"
	"stockade/internal/testutil/testseed"
	"stockade/router/api"
)

const (
	shopDays      = 2 // SHOP_DAYS asks for more
	shopDaysEnv   = "SHOP_DAYS"
	shopsInStreet = 10
	shopActsADay  = 80

	night = 12 * time.Hour // longer than the retention

	// checkTimeout limits how long messages between shards are on their way.
	checkTimeout = 15 * time.Second
)

// TestShopDay has small shops sell through one cluster for some days, with one selling shard and with three. Each does at random
// what people do in shops and warehouses, and sends much of it again: at once, to another node, later, and on the next days, when
// the retention is over. Meanwhile nodes are killed. The books of each shop say what every answer must be, and what there is, to
// the unit. Waiting lists, backorders and bundles are left out.
//
// For a night all nodes are killed, and started with clocks that are half a day ahead: log time goes by these when no node has
// run on.
func TestShopDay(t *testing.T) {
	if runtime.GOARCH != "amd64" {
		t.Skip("sets the clocks of processes, by code for amd64")
	}
	seed := chooseSeed(t)
	days := int(numberFrom(t, shopDaysEnv, shopDays))
	t.Logf("again: %s=%d %s=%d go test -count=1 -run '^%s$' ./tests/e2e", testseed.Env, seed, shopDaysEnv, days, t.Name())
	for _, selling := range []int{1, 3} {
		t.Run(fmt.Sprint(selling, " selling"), func(t *testing.T) {
			t.Parallel() // nodes that start and elect leaders leave the processors idle
			s := newStreet(t, seed, selling)
			for day := range days {
				if day > 0 {
					s.sleep()
				}
				s.work(day)
			}
			s.report()
		})
	}
}

// street is a cluster with the shops that sell through it.
type street struct {
	t       *testing.T
	rand    *rand.Rand
	nodes   []*process
	selling int           // shards
	ahead   time.Duration // of the nodes' clocks before that of this machine
	nights  []time.Time   // when each began
	shops   []*smallShop
	acts    atomic.Int64
}

func newStreet(t *testing.T, seed uint64, selling int) *street {
	t.Helper()
	s := &street{t: t, rand: rand.New(rand.NewPCG(seed, 0)), selling: selling, nodes: newNodes(t.TempDir(), "--in-use", strconv.Itoa(selling), "--timer-slack", "0")}
	t.Cleanup(func() {
		for _, p := range s.nodes {
			if p.running() {
				p.kill(t)
			}
		}
	})
	s.start()
	apitest.MustCall(t, http.StatusCreated, http.MethodPut, s.nodes[0].Ops, "/v1/skus/crowd", "", map[string]any{"on_hand": 1_000_000})
	for i := range shopsInStreet {
		s.shops = append(s.shops, &smallShop{street: s, name: fmt.Sprint("shop", i), rand: rand.New(rand.NewPCG(seed, uint64(i+1))), did: map[string]int{}})
	}
	return s
}

// start starts the nodes that don't run, with the clocks of the others.
func (s *street) start() {
	s.t.Helper()
	for _, p := range s.nodes {
		if p.running() {
			continue
		}
		p.start(s.t)
		await.Eventually(s.t, "the program is in memory", clitest.Timeout, func() error {
			if maps := testfile.Read(s.t, fmt.Sprintf("/proc/%d/maps", p.cmd.Process.Pid)); !strings.Contains(maps, "[vdso]") {
				return errors.New(maps)
			}
			return nil
		})
		advanceClock(s.t, p, int32(s.ahead/time.Second))
	}
	startAll(s.t, s.nodes)
}

// work is a day in all shops, while nodes are killed.
func (s *street) work(day int) {
	s.t.Helper()
	var open sync.WaitGroup
	var left atomic.Int64
	for _, shop := range s.shops {
		left.Add(1)
		open.Go(func() {
			defer left.Add(-1)
			shop.work(day)
		})
	}
	for left.Load() > 0 {
		for _, i := range s.rand.Perm(len(s.nodes))[:1+s.rand.IntN(len(s.nodes))] {
			s.nodes[i].kill(s.t)
		}
		s.start()
		busy := s.acts.Load() + shopsInStreet*shopActsADay/3
		await.Eventually(s.t, "the shops go on", 2*clitest.Timeout, func() error {
			if left.Load() > 0 && s.acts.Load() < busy {
				return errors.New("they stand still")
			}
			return nil
		})
	}
	open.Wait()
}

// sleep ends a day. In the morning everything is forgotten that may be.
func (s *street) sleep() {
	s.t.Helper()
	s.each((*smallShop).close)
	last := s.fillPages()
	s.each((*smallShop).late)
	for _, p := range s.nodes {
		p.kill(s.t)
	}
	s.nights = append(s.nights, time.Now().Add(s.ahead+night/4))
	s.ahead += night
	s.start()
	for _, id := range last {
		await.Eventually(s.t, "the retention is over", clitest.Timeout, func() error {
			a, err := apitest.Call(http.MethodGet, s.nodes[0].HTTP, "/v1/reservations/"+id, "", nil)
			if err == nil && a.Status != http.StatusNotFound {
				err = fmt.Errorf("%d %s", a.Status, a.Body)
			}
			return err
		})
	}
}

// report logs how often each kind of request got which answer.
func (s *street) report() {
	all := map[string]int{}
	for _, shop := range s.shops {
		for what, n := range shop.did {
			all[what] += n
		}
	}
	for _, what := range slices.Sorted(maps.Keys(all)) {
		s.t.Logf("%5d %s", all[what], what)
	}
}

// each has all shops do something.
func (s *street) each(do func(*smallShop)) {
	var all sync.WaitGroup
	for _, shop := range s.shops {
		all.Go(func() { do(shop) })
	}
	all.Wait()
}

// fillPages has other people reserve and cancel so much that every page of records is full that has one of a shop: only then it is
// dropped. It gives a reservation of each shard that is dropped after them.
func (s *street) fillPages() (last map[int]string) {
	s.t.Helper()
	const crowd = 1000 // more than a page for each shard
	for range 2 {
		reserve := make([]api.ReserveBatchItem, crowd)
		for i := range reserve {
			reserve[i] = api.ReserveBatchItem{IdempotencyKey: fmt.Sprint("crowd-", s.rand.Uint64()), ReserveRequest: api.ReserveRequest{SKU: "crowd", Quantity: 1}}
		}
		held, cancel := s.batch("/v1/reservations/batch", api.ReserveBatchRequest{Reservations: reserve}), make([]api.Action, crowd)
		last = map[int]string{}
		for i, r := range held {
			cancel[i] = api.Action{Op: api.ActionCancel, ID: r.Reservation.ID}
			if shard := shardOfID(r.Reservation.ID); last[shard] == "" {
				last[shard] = r.Reservation.ID
			}
		}
		s.batch("/v1/actions/batch", api.ActionsRequest{Actions: cancel})
	}
	return last
}

// batch repeats a batch until all of it is done.
func (s *street) batch(path string, body any) []api.BatchResult {
	s.t.Helper()
	var got api.BatchAnswer
	await.Eventually(s.t, path, clitest.Timeout, func() error {
		a, err := apitest.Call(http.MethodPost, s.nodes[0].HTTP, path, "", body)
		if err != nil || a.Status != http.StatusOK {
			return errors.Join(err, fmt.Errorf("%d %s", a.Status, a.Body))
		}
		a.Decode(s.t, &got)
		if i := slices.IndexFunc(got.Results, func(r api.BatchResult) bool { return r.Reservation == nil }); i >= 0 {
			return fmt.Errorf("%+v", got.Results[i].Problem)
		}
		return nil
	})
	return got.Results
}

// work is a day in one shop.
func (s *smallShop) work(day int) {
	if s.day = day; day == 0 {
		s.open()
	} else {
		s.wakeUp()
	}
	for range shopActsADay {
		if s.failed {
			return
		}
		s.act()
		if s.rand.IntN(4) == 0 {
			s.check()
		}
	}
	s.checkAll()
}

// close ends all open orders, so that no page of records is kept for them.
func (s *smallShop) close() {
	for _, o := range s.orders {
		switch {
		case s.failed || o.status != api.StatusReserved:
		case s.rand.IntN(2) == 0:
			s.giveUp(o)
		default:
			s.confirm(o, nil, 0, map[string]any{})
		}
	}
}

// late is what still happens in the evening.
func (s *smallShop) late() {
	for range shopActsADay / 10 {
		if !s.failed {
			s.act()
		}
	}
	s.checkAll()
}

// wakeUp finds out what has expired, and tells everything of the days before once more.
func (s *smallShop) wakeUp() {
	for _, o := range s.orders {
		if o.status == api.StatusReserved && !o.long {
			o.status, o.day = api.StatusExpired, s.day
		}
	}
	s.checkAll()
	for _, i := range s.rand.Perm(len(s.notes)) {
		if !s.failed {
			s.tell(s.notes[i])
			s.refill()
		}
	}
	for _, i := range s.rand.Perm(len(s.orders)) {
		if !s.failed {
			s.place(s.orders[i])
		}
	}
	s.checkAll()
}
