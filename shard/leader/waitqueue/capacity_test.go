package waitqueue

import (
	"fmt"
	"testing"
	"time"

	"stockade/allocator"
)

func cartNeeds(lines int) []Need {
	needs := make([]Need, lines)
	for i := range needs {
		needs[i] = Need{SKU: allocator.SKU(fmt.Sprint("sku-", i)), Quantity: 1}
	}
	return needs
}

func TestLargeCartsTakeOnlyPartOfTheCapacity(t *testing.T) {
	c := newSchedulerTest(t)
	large := Arrival{Needs: cartNeeds(allocator.MaxLines), LocalArrivalTime: c.now, Deadline: c.now.Add(time.Hour)}
	longWait := large
	longWait.WaitUntil = large.Deadline
	admitAll := func(a Arrival) (admitted int) {
		for ; admitted < 100; admitted++ {
			if _, ok := c.scheduler.Enqueue(a); !ok {
				break
			}
		}
		return admitted
	}
	if longWaits, others := admitAll(longWait), admitAll(large); longWaits != 16 || others != 16 {
		t.Fatalf("%d large carts with a long wait and %d others were admitted, want 16 of each", longWaits, others)
	}
	c.enqueueNeeds(Need{"sku-0", 1})
	c.scheduler.OnFinalLogResult(1)
	if admitted := admitAll(longWait); admitted != 1 {
		t.Errorf("%d large carts were admitted after one had left, want 1", admitted)
	}
}
