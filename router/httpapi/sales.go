package httpapi

import (
	"context"
	"net/http"
	"time"

	"stockade/raftfsm/format"
	"stockade/router/api"
	"stockade/router/httpapi/problems"
)

// setSales is POST /v1/cluster/stop-sales and /resume-sales.
func setSales(stop bool) func(*call, *struct{}) error {
	return func(c *call, _ *struct{}) error {
		if c.Router.Agreed().Format >= format.Facts {
			return c.answer(c.Router.SetSales(context.WithoutCancel(c.ctx), stop, c.who()))
		}
		if !stop {
			return &problems.Error{Code: problems.ChangeRefused, Detail: "until you run stockade cluster upgrade, stopping sales pauses each SKU in a bulk change. To resume sales, undo that change in the console's audit log or with stockade sku undo"}
		}
		result, err := c.many(&api.BulkRequest{All: true, Paused: &stop})
		if err != nil {
			return err
		}
		result.Done = true
		_ = http.NewResponseController(c.w).SetWriteDeadline(time.Now().Add(streamWrite))
		return c.answer(api.Sales{BySKU: result}, nil)
	}
}

type salesState struct {
	Stopped bool `json:"stopped"`
}

func stateOfSales(_ context.Context, c *call) (any, error) {
	return salesState{c.Router.Agreed().Sales.Turn.Stopped()}, nil
}
