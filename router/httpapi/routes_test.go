package httpapi

import (
	"slices"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
)

// newRegistry returns an empty metrics registry.
func newRegistry() *prometheus.Registry { return prometheus.NewRegistry() }

// allRoutes returns the routes of the data port, or of the admin port if data is false.
func allRoutes(data bool) []route {
	if data {
		return dataRoutes
	}
	return slices.Concat(adminRoutes, backupRoutes)
}

// TestFindRoute covers how paths are matched.
func TestFindRoute(t *testing.T) {
	data := newRouteTable(allRoutes(true), NewMetrics(newRegistry()))
	ops := newRouteTable(allRoutes(false), NewMetrics(newRegistry()))
	for _, row := range []struct {
		table        *routeTable
		method, path string
		op, arg      string
		allow        string
	}{
		{data, "POST", "/v1/reservations", opReserve, "", ""},
		{data, "GET", "/v1/reservations", "", "", "POST"},
		{data, "POST", "/v1/reservations/", "", "", ""},
		{data, "POST", "/v1/reservations/batch", opReserveBatch, "", ""},
		{data, "GET", "/v1/reservations/r-1", "get_reservation", "r-1", ""},
		{data, "HEAD", "/v1/reservations/r-1", "get_reservation", "r-1", ""},
		{data, "DELETE", "/v1/reservations/r-1", "", "", "GET, HEAD"},
		{data, "POST", "/v1/reservations/r-1/confirm", opConfirm, "r-1", ""},
		{data, "POST", "/v1/reservations/r-1/confirm/", "", "", ""},
		{data, "GET", "/v1/reservations/r-1/return", "", "", "POST"},
		{data, "GET", "/v1/skus/a%3Ab/availability", "availability", "a:b", ""},
		{data, "GET", "/v1/skus/a%2Fb/availability", "availability", "a/b", ""},
		{data, "GET", "/v1/skus//availability", "", "", ""},
		{data, "GET", "/v1/skus/%zz/availability", "", "", ""},
		{data, "GET", "", "", "", ""},
		{data, "GET", "/", "", "", ""},
		{data, "GET", "v1/reservations/r-1", "", "", ""},
		{ops, "PUT", "/v1/skus/demo", opPutSKU, "demo", ""},
		{ops, "POST", "/v1/skus/demo", "", "", "GET, HEAD, PUT, PATCH, DELETE"},
		{ops, "GET", "/v1/skus/..", "get_sku", "..", ""},
		{ops, "GET", "/debug/pprof/", opPprof, "", ""},
		{ops, "GET", "/debug/pprof/heap", opPprof, "", ""},
		{ops, "GET", "/debug/pprof", "", "", ""},
		{ops, "GET", "/problems", "list_problems", "", ""},
		{ops, "GET", "/problems/overloaded", "get_problem", "overloaded", ""},
	} {
		r, args, allow := row.table.find(row.method, row.path)
		op := ""
		if r != nil {
			op = r.op
		}
		if op != row.op || args[0] != row.arg || allow != row.allow {
			t.Errorf("%s %s: got operation %q, argument %q and Allow %q, want %q, %q and %q", row.method, row.path, op, args[0], allow, row.op, row.arg, row.allow)
		}
	}
}
