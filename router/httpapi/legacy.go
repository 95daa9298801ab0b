package httpapi

import (
	"net/http"
	"time"

	"stockade/router/api"
	"stockade/router/httpapi/problems"
)

// This file contains code that exists only for older formats and released clients.

// stopSalesByPausingSKUs stops sales in a cluster that uses format 4 or older, by pausing every SKU in a bulk change.
// It rejects a request to resume sales, because only an undo of that change knows which SKUs to resume.
func (c *call) stopSalesByPausingSKUs(stop bool) error {
	if !stop {
		return &problems.Error{Code: problems.ClusterChangeRejected, Detail: "until you run stockade cluster upgrade, stopping sales pauses each SKU in a bulk change. To resume sales, undo that change in the console's audit log or with stockade sku undo"}
	}
	result, err := c.runBulkChange(&api.BulkRequest{All: true, Paused: &stop})
	if err != nil {
		return err
	}
	_ = http.NewResponseController(c.w).SetWriteDeadline(time.Now().Add(writeTimeout))
	return c.writeJSONOrFail(api.Sales{BySKU: result}, nil)
}
