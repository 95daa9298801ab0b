// Shop runs the scenario of generated_clients_test.go. The arguments are the URLs of the data port and the admin port.
package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"log"
	"net/http"
	"os"
	"time"

	"shop/stockade"
)

func main() {
	ctx := context.Background()
	shop := must(stockade.NewClientWithResponses(os.Args[1]))
	admin := must(stockade.NewClientWithResponses(os.Args[2]))
	sell(ctx, shop)
	reserveInBatch(ctx, shop)
	changeRules(ctx, admin)
	readHistory(ctx, admin)
}

func sell(ctx context.Context, shop *stockade.ClientWithResponses) {
	cart := stockade.ReserveRequest{Sku: new("mug"), Quantity: new(int64(2))}
	reservation := must(shop.ReserveWithResponse(ctx, &stockade.ReserveParams{IdempotencyKey: new("order-1")}, cart)).JSON201
	order := must(shop.ConfirmWithBodyWithResponse(ctx, reservation.Id, nil, "application/json", http.NoBody)).JSON200
	fmt.Println("confirm without a body:", order.Status)
	shipment := must(shop.ShipWithBodyWithResponse(ctx, order.Id, nil, "application/json", http.NoBody)).JSON200
	fmt.Println("ship without a body:", (*shipment.Shipped)[0].Quantity, "shipped")
	soldOut := must(shop.ReserveWithResponse(ctx, nil, cart)).ApplicationproblemJSON409
	fmt.Println("sold out:", soldOut.Status, soldOut.Code)
}

func reserveInBatch(ctx context.Context, shop *stockade.ClientWithResponses) {
	one := new(int64(1))
	batch := stockade.ReserveBatchRequest{Reservations: []stockade.ReserveBatchItem{
		{IdempotencyKey: new("order-2"), Sku: new("mug"), Quantity: one},
		{IdempotencyKey: new("order-3"), Sku: new("unknown"), Quantity: one},
	}}
	results := must(shop.ReserveBatchWithResponse(ctx, nil, batch)).JSON200.Results
	reserved, rejected := results[0], results[1]
	fmt.Printf("batch: %d %s, %d %s\n", reserved.Status, reserved.Reservation.Status, rejected.Status, rejected.Problem.Code)

	cart := stockade.ReserveRequest{Sku: new("unknown"), Quantity: one}
	problem := must(shop.ReserveWithResponse(ctx, nil, cart)).ApplicationproblemJSON404
	fmt.Println("later code:", problem.Status, problem.Code)
}

func changeRules(ctx context.Context, admin *stockade.ClientWithResponses) {
	const rules = "%s: low_at %d, max_per_buyer %d, safety_stock %d, require_token %t\n"
	row := bytes.NewReader(must(json.Marshal(stockade.ImportSKU{Sku: "drop", LowAt: new(int64(5))})))
	params := &stockade.ImportSkusParams{Existing: new(stockade.ImportSkusParamsExisting("policy"))}
	summary := must(admin.ImportSkusWithBodyWithResponse(ctx, params, "application/x-ndjson", row, acceptJSON)).JSON200
	fmt.Println("import:", summary.Changed, "changed")
	imported := must(admin.GetSkuWithResponse(ctx, "drop", nil)).JSON200
	fmt.Printf(rules, "after the import", imported.LowAt, imported.MaxPerBuyer, imported.SafetyStock, imported.RequireToken)

	patched := must(admin.PatchSkuWithResponse(ctx, "drop", nil, stockade.PatchSKURequest{LowAt: new(int64(6))})).JSON200
	fmt.Printf(rules, "after a patch", *patched.LowAt, *patched.MaxPerBuyer, *patched.SafetyStock, *patched.RequireToken)
}

func readHistory(ctx context.Context, admin *stockade.ClientWithResponses) {
	india := time.FixedZone("IST", int((5*time.Hour + 30*time.Minute).Seconds()))
	lastHour := time.Now().Truncate(time.Hour).Add(-time.Hour).In(india)
	history := must(admin.GetHistoryWithResponse(ctx, "mug", &stockade.GetHistoryParams{Since: &lastHour})).JSON200
	fmt.Println("history starts at the given time:", history.Since.Equal(lastHour))
}

// acceptJSON asks for the summary of an import instead of one result per row.
func acceptJSON(_ context.Context, request *http.Request) error {
	request.Header.Set("Accept", "application/json")
	return nil
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}
