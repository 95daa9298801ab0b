package browser

import (
	"fmt"
	"net/http"
	"time"
)

// Sale windows, orders and unit counts use shard time, which can differ from the clocks of the test and the browser by
// any amount. A test therefore takes these times from the API.

// shardTime returns the current shard time, from the read of an existing SKU.
func (b *browser) shardTime(sku string) time.Time {
	b.t.Helper()
	var read struct {
		AsOf time.Time `json:"as_of"`
	}
	b.callAPI(http.MethodGet, b.adminURL+"/v1/skus/"+sku, "", &read)
	return read.AsOf
}

// waitForSecondAfter waits until shard time is in a later second than the given time. It waits for a further second,
// because the API reports the time of one shard, from which the others differ slightly.
func (b *browser) waitForSecondAfter(sku string, at time.Time) {
	b.t.Helper()
	b.waitFor(fmt.Sprintf(`fetch('v1/skus/%s').then((response) => response.json()).then((sku) => Date.parse(sku.as_of) >= %d)`,
		sku, 1000*(at.Unix()+2)))
}
