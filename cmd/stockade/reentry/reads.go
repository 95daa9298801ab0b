package reentry

import (
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"strconv"

	"stockade/cmd/stockade/admin"
	"stockade/router/api"
	"stockade/router/input"
)

const (
	stockPath = "/v1/stock"
	// pageSize is the largest number of SKUs or reservations that one request can read.
	pageSize = 1000
	// maxQueryBytes is the room for names in the body of a stock query.
	maxQueryBytes = 60_000
)

// readSKUs returns the current state of those SKUs that exist.
func readSKUs(ctx context.Context, cluster API, skus []string) (map[string]*api.SKU, error) {
	var names []string
	for _, sku := range skus {
		// A list can have a name that no SKU can have, for which the cluster would reject the whole request.
		if name := input.NormalizeSKU(sku); input.CheckParameter("sku", name) == "" {
			names = append(names, name)
		}
	}
	byName := make(map[string]*api.SKU, len(names))
	for part := range slices.Chunk(names, skusPerQuery(names)) {
		request := post(stockPath, api.AvailabilityRequest{SKUs: part})
		request.Query = map[string]string{"consistency": "strong"}
		var page api.SKUList
		if err := retry(ctx, func() error { return sendOnce(ctx, cluster, request, &page) }); err != nil {
			return nil, err
		}
		for i := range page.Data {
			byName[page.Data[i].SKU] = &page.Data[i]
		}
	}
	all := make(map[string]*api.SKU, len(byName))
	for _, sku := range skus {
		if stock := byName[input.NormalizeSKU(sku)]; stock != nil {
			all[sku] = stock
		}
	}
	return all, nil
}

// skusPerQuery returns how many of the names fit into one stock query, whichever they are.
func skusPerQuery(names []string) int {
	count := pageSize
	for _, name := range names {
		encoded, _ := json.Marshal(name) // Every string has an encoding.
		count = min(count, maxQueryBytes/(len(encoded)+len(",")))
	}
	return count
}

// listOpenReservations returns the selected open reservations and waitlist entries, oldest first.
func listOpenReservations(ctx context.Context, cluster API, isSelected func(*api.Reservation) bool) (all []api.Reservation, err error) {
	for cursor := new(""); cursor != nil; {
		query := map[string]string{"open": "1", "limit": strconv.Itoa(pageSize), "cursor": *cursor}
		var page api.ReservationPage
		err := retry(ctx, func() error {
			return sendOnce(ctx, cluster, admin.Request{Method: http.MethodGet, Path: "/v1/reservations", Query: query}, &page)
		})
		if err != nil {
			return nil, err
		}
		for i := range page.Data {
			if isSelected(&page.Data[i]) {
				all = append(all, page.Data[i])
			}
		}
		cursor = page.NextCursor
	}
	return all, nil
}
