package ordercmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/spf13/cobra"

	"stockade/cmd/stockade/admin"
	"stockade/cmd/stockade/cli"
	"stockade/router/api"
	"stockade/router/bulk"
)

const (
	// countReadTimeout limits the read of the counts. A user of --target may not be able to reach the admin port at all.
	countReadTimeout = 2 * time.Second
	// maxReadSKUs is the number of SKUs that one request can read.
	maxReadSKUs = 1000
)

// movementOf returns the time in the body of an order's action, and whether the action changes the stock on hand.
func movementOf(body any) (happenedAt api.Time, changesOnHand bool) {
	switch request := body.(type) {
	case api.ShipRequest:
		return request.HappenedAt, true
	case api.CancelShipmentRequest:
		return request.HappenedAt, true
	case api.ReturnRequest:
		isWriteOff := request.Disposition == api.DispositionWriteOff
		return request.HappenedAt, request.From == "" || (request.From == api.FromUnshipped) == isWriteOff
	}
	return 0, false
}

// showLastCount prints how the latest inventory count of some lines' SKUs relates to their movement. It prints nothing if
// the SKUs cannot be read, because the movement has been recorded.
func showLastCount(cmd *cobra.Command, w io.Writer, lines []api.Line, happenedAt api.Time) {
	client, err := cli.NewAdminClient(cmd)
	if err != nil || len(lines) == 0 {
		return
	}
	var request api.AvailabilityRequest
	for _, line := range lines[:min(len(lines), maxReadSKUs)] {
		request.SKUs = append(request.SKUs, cmp.Or(line.RestockSKU, line.SKU))
	}
	ctx, cancel := context.WithTimeout(cmd.Context(), countReadTimeout)
	defer cancel()
	body, err := client.Do(ctx, admin.Request{Method: http.MethodPost, Path: "/v1/stock", Body: request})
	var list api.SKUList
	if err != nil || cli.DecodeResponse(body, &list) != nil {
		return
	}
	var last *api.LastCount
	for i := range list.Data {
		last = bulk.LaterCount(last, list.Data[i].SKU, list.Data[i].LastCountedAt)
	}
	if text := cli.DescribeLastCount(last, happenedAt); text != "" {
		fmt.Fprintf(w, "\n%s\n", text)
	}
}
