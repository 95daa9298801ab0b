package waitqueue

import (
	"fmt"
	"testing"

	"stockade/allocator"
)

// rejectRepeatedly rejects the given number of requests for each of several new, sold-out SKUs.
func (c *schedulerTest) rejectRepeatedly(requestsBySKU map[allocator.SKU]int) {
	for sku, requests := range requestsBySKU {
		c.setAvailable(sku, 0)
		for range requests {
			c.enqueue(Arrival{Needs: []Need{{sku, 1}}, ReadFirst: true})
		}
	}
	for len(c.scheduler.rounds.next.records) > 0 || c.scheduler.rounds.awaitedUntil(c.now).After(c.now) {
		c.completeRound(0)
	}
	c.scheduler.Step(c.now)
}

// refresh rejects a request for a SKU whose view is due for a refresh, and returns the SKUs of that round.
func (c *schedulerTest) refresh(sku allocator.SKU) (read []allocator.SKU) {
	c.t.Helper()
	c.now = c.now.Add(viewRefreshAge)
	if _, startedRefresh := c.scheduler.KnownShortages([]Need{{sku, 1}}, c.now, 0, c.now); !startedRefresh {
		c.t.Fatalf("the request for %s started no refresh, want one", sku)
	}
	c.completeRound(0)
	for _, record := range c.scheduler.rounds.current.records {
		read = append(read, record.sku)
	}
	c.scheduler.Step(c.now)
	return read
}

func TestEachRejectionPaysForOneRefresh(t *testing.T) {
	c := newSchedulerTest(t)
	c.rejectRepeatedly(map[allocator.SKU]int{"hot": 1, "once": 1, "thrice": 3, "burst": 1000})
	refreshes := make(map[allocator.SKU]int)
	for range 100 {
		for _, sku := range c.refresh("hot") {
			refreshes[sku]++
		}
	}
	want := map[allocator.SKU]int{"hot": 100, "once": 1, "thrice": 3, "burst": maxRefreshCredit}
	if fmt.Sprint(refreshes) != fmt.Sprint(want) {
		t.Errorf("got the refreshes %v, want %v", refreshes, want)
	}
}

func TestRefreshTakesOneCallPerShard(t *testing.T) {
	c := newSchedulerTest(t)
	requests := make(map[allocator.SKU]int)
	for n := range 2 * MaxSKUsPerRead {
		requests[allocator.SKU(fmt.Sprint("sku-", n))] = 1
	}
	c.rejectRepeatedly(requests)
	if read := c.refresh("sku-0"); len(read) != MaxSKUsPerRead {
		t.Errorf("the refresh read %d SKUs, want %d", len(read), MaxSKUsPerRead)
	}
}
