package httpapi

import (
	"context"
	"errors"
	"net/http"
	"time"

	"stockade/allocator"
	"stockade/raftfsm/format"
	"stockade/router"
	"stockade/router/api"
	"stockade/router/httpapi/problems"
	"stockade/shard/cluster/clusterconfig"
)

// salesSwitchHandler is POST /v1/cluster/stop-sales and /resume-sales.
func salesSwitchHandler(stop bool) func(*call, *struct{}) error {
	return func(c *call, _ *struct{}) error {
		if c.Router.Agreed().Format >= format.Facts {
			return c.setClusterSales(stop)
		}
		if !stop {
			return &problems.Error{Code: problems.ChangeRefused, Detail: "until you run stockade cluster upgrade, stopping sales pauses each SKU in a bulk change. To resume sales, undo that change in the console's audit log or with stockade sku undo"}
		}
		result, err := c.runBulkChange(&api.BulkRequest{All: true, Paused: &stop})
		if err != nil {
			return err
		}
		result.Done = true
		_ = http.NewResponseController(c.w).SetWriteDeadline(time.Now().Add(writeTimeout))
		return c.writeJSONOrFail(api.Sales{BySKU: result}, nil)
	}
}

// setClusterSales stops or resumes sales in the cluster configuration.
func (c *call) setClusterSales(stop bool) error {
	request := router.SalesRequest{Stop: stop, By: c.clientName(), Key: c.idempotencyKey, IfVersion: c.parseIfMatch()}
	if err := c.validationError(); err != nil {
		return err
	}
	sales, err := c.Router.SetSales(c.ctx, request)
	if rejection, ok := errors.AsType[*clusterconfig.RefusedError](err); ok && rejection.Outdated {
		return &problems.Error{Code: allocator.CodePreconditionFailed.String(), Detail: rejection.Reason}
	}
	return c.writeJSONOrFail(sales, err)
}

type salesState struct {
	Stopped bool `json:"stopped"`
}

func stateOfSales(_ context.Context, c *call) (any, error) {
	return salesState{c.Router.Agreed().Sales.Turn.Stopped()}, nil
}
