package httpapi

import (
	"log/slog"
	"net/http"
	"net/http/pprof"

	"stockade/internal/rejectlog"
	"stockade/internal/trace"
	"stockade/router"
	"stockade/router/access"
	"stockade/router/console"
	"stockade/router/history"
	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/shardrpc"
)

// Config is what the handlers are made of.
type Config struct {
	Router  *router.Router
	Metrics *Metrics
	Log     *slog.Logger      // gets faults of the program, and who administers; never a line per sale
	Plain   bool              // clients without TLS are let in beside others: they change nothing that gives access
	Access  *access.Control   // has the tokens that requests need; nil: everybody may do everything
	Traces  *trace.Exporter   // gets the requests that are traced; nil: none are
	History *history.Recorder // nil: nothing is remembered
	Ending  <-chan struct{}   // closed when streams shall end, because the process will

	// For the ops port only:
	Health      Health
	MetricsPage http.Handler    // answers /metrics
	Backups     Backups         // nil: this is a router alone, and has none
	Node        shardrpc.NodeID // "" for a router alone
	Watch       *console.Watch
	Demo        http.Handler // kills nodes, and brings them back; nil: this is no demo
}

// New gives the handlers of both ports. That of the data port is an edge.Handler too.
func New(c Config) (data, ops http.Handler) {
	all := opsRoutes
	if c.Backups != nil {
		all = append(all[:len(all):len(all)], backupRoutes...)
	}
	if c.Demo != nil {
		all = append(all[:len(all):len(all)], route{method: "POST", path: "/v1/demo/{node}/{what}", op: "demo", role: admin, raw: func(c *call) { c.Demo.ServeHTTP(c.w, c.r) }})
	}
	dataApp, adminApp := newApp(c, dataRoutes), newApp(c, all)
	dataApp.port, dataApp.other = "data port", adminApp
	adminApp.port, adminApp.other = "admin port", dataApp
	return dataApp, adminApp
}

func newApp(c Config, routes []route) *app {
	a := &app{Config: c, routes: newRouteTable(routes, c.Metrics), origins: http.NewCrossOriginProtection(), strangers: rejectlog.NewLog(c.Log)}
	if c.Router != nil {
		a.ids = c.Router.IDs()
	}
	return a
}

// Operations that other tables name too.
const (
	opReserve      = "reserve"
	opReserveBatch = "reserve_batch"
	opWait         = "join_waitlist"
	opGet          = "get_reservation"
	opConfirm      = "confirm"
	opCancel       = "cancel"
	opChange       = "change"
	opExchange     = "exchange"
	opReturn       = "return"
	opShip         = "ship"
	opShipSKU      = "ship_sku"
	opDeleteSKU    = "delete_sku"
	opPutSKU       = "put_sku"
	opImport       = "import_skus"
	opStopSales    = "stop_sales"
	opBulk         = "change_skus"
	opPprof        = "pprof"
	opBackup       = "backup"
)

// What a token must have for an operation, or everybody, who needs none.
const (
	everybody = clusterconfig.Role("everybody")

	read  = clusterconfig.RoleRead
	sell  = clusterconfig.RoleSell
	stock = clusterconfig.RoleStock
	admin = clusterconfig.RoleAdmin
)

const (
	ofReservation = "/v1/reservations/{id}"
	ofSKU         = "/v1/skus/{sku}"
	ofNode        = "/v1/cluster/nodes/{node}"
	ofToken       = "/v1/cluster/tokens/{token}"
)

// dataRoutes are the operations of the data port. The pages that explain problems are on both ports, so that a
// relative type leads to its page.
var dataRoutes = []route{
	{method: "POST", path: "/v1/reservations", op: opReserve, role: sell, sees: true, waits: true, async: true, handle: with(reserve)},
	{method: "POST", path: "/v1/reservations/batch", op: opReserveBatch, role: sell, sees: true, waits: true, body: list, handle: with(reserveBatch)},
	{method: "POST", path: "/v1/reservations/cancel", op: "cancel_key", role: sell, sees: true, repeatable: true, handle: with(cancelKey)},
	{method: "POST", path: "/v1/waitlist", op: opWait, role: sell, sees: true, handle: with(joinWaitlist)},
	{method: "GET", path: ofReservation, op: opGet, role: read, sees: true, handle: getReservation},
	{method: "POST", path: ofReservation + "/confirm", op: opConfirm, role: sell, sees: true, async: true, repeatable: true, body: optional, handle: with(confirm)},
	{method: "POST", path: ofReservation + "/cancel", op: opCancel, role: sell, sees: true, async: true, repeatable: true, body: optional, handle: with(cancel)},
	{method: "POST", path: ofReservation + "/extend", op: "extend", role: sell, sees: true, async: true, repeatable: true, handle: with(extend)},
	{method: "POST", path: ofReservation + "/change", op: opChange, role: sell, sees: true, async: true, needsKey: true, handle: with(change)},
	{method: "POST", path: ofReservation + "/exchange", op: opExchange, role: sell, sees: true, async: true, needsKey: true, handle: with(exchange)},
	{method: "POST", path: ofReservation + "/return", op: opReturn, role: sell, sees: true, async: true, body: optional, handle: with(giveBack)},
	{method: "POST", path: ofReservation + "/ship", op: opShip, role: sell, sees: true, async: true, repeatable: true, body: optional, handle: with(ship)},
	{method: "POST", path: "/v1/actions/batch", op: "actions_batch", role: sell, sees: true, body: list, handle: with(actions)},
	{method: "GET", path: ofSKU + "/availability", op: "availability", role: read, async: true, query: []string{"consistency"}, handle: availability},
	{method: "POST", path: "/v1/availability", op: "availabilities", role: read, sees: true, repeatable: true, handle: with(availabilities)},
	{method: "GET", path: "/v1/availability", op: "list_availability", role: read, sees: true, query: []string{"prefix", "limit", "cursor"}, handle: listAvailability},
	{method: "GET", path: ofSKU + "/admission", op: "admission", role: read, async: true, handle: admission},
	{method: "POST", path: "/v1/tokens", op: "create_purchase_token", role: sell, sees: true, async: true, repeatable: true, handle: with(purchaseToken)},
	{method: "GET", path: "/v1/nodes", op: "nodes", role: read, sees: true, handle: nodes}, // clients need it, whatever they sell
	{method: "GET", path: "/v1/events", op: "events", role: read, sees: true, waits: true, query: []string{"after", "sku"}, handle: streamEvents},
	{method: "GET", path: "/problems", op: "list_problems", role: everybody, handle: problemIndex},
	{method: "GET", path: "/problems/{code}", op: "get_problem", role: everybody, handle: problemPage},
}

// opsRoutes are those of the ops port.
var opsRoutes = []route{
	{method: "GET", path: "/v1/skus", op: "list_skus", role: read, sees: true, query: []string{"prefix", "limit", "cursor", "with", "top", "search", "filter", "time_zone"}, handle: listSKUs},
	{method: "POST", path: "/v1/bulk", op: opBulk, role: stock, sees: true, query: []string{"dry_run"}, waits: true, repeatable: true, body: list, handle: with(changeMany)},
	{method: "POST", path: "/v1/bulk/undo", op: "undo_change", role: admin, sees: true, waits: true, repeatable: true, handle: with(undoMany)},
	{method: "POST", path: "/v1/skus/import", op: opImport, role: admin, query: importParameters, waits: true, body: table, handle: importSKUs},
	{method: "GET", path: ofSKU, op: "get_sku", role: read, query: []string{"consistency"}, handle: getSKU},
	{method: "PUT", path: ofSKU, op: opPutSKU, role: admin, state: stateOfSKU, handle: with(putSKU)},
	{method: "PATCH", path: ofSKU, op: "patch_sku", role: admin, repeatable: true, state: stateOfSKU, handle: with(patchSKU)},
	{method: "DELETE", path: ofSKU, op: opDeleteSKU, role: admin, repeatable: true, body: optional, state: stateOfSKU, handle: with(deleteSKU)},
	{method: "POST", path: ofSKU + "/restock", op: "restock", role: admin, needsKey: true, state: stateOfSKU, handle: with(restock)},
	{method: "POST", path: ofSKU + "/adjust", op: "adjust", role: admin, state: stateOfSKU, handle: with(adjust)},
	{method: "POST", path: ofSKU + "/move", op: "move", role: stock, state: stateOfSKU, handle: with(move)},
	{method: "POST", path: ofSKU + "/count", op: "count", role: stock, needsKey: true, state: stateOfSKU, handle: with(countSKU)},
	{method: "POST", path: "/v1/counts/batch", op: "counts_batch", role: stock, sees: true, body: list, handle: with(counts)},
	{method: "POST", path: ofSKU + "/ship", op: opShipSKU, role: stock, repeatable: true, state: stateOfSKU, handle: with(shipSKU)},
	{method: "POST", path: ofSKU + "/pause", op: "pause", role: admin, repeatable: true, body: optional, state: stateOfSKU, handle: with(setPaused(true))},
	{method: "POST", path: ofSKU + "/resume", op: "resume", role: admin, repeatable: true, body: optional, state: stateOfSKU, handle: with(setPaused(false))},
	{method: "GET", path: ofSKU + "/availability", op: "availability", role: read, async: true, query: []string{"consistency"}, handle: availability},
	{method: "GET", path: ofSKU + "/buyers/{buyer}", op: "get_buyer", role: read, handle: getBuyer},
	{method: "DELETE", path: ofSKU + "/buyers/{buyer}", op: "reset_buyer", role: admin, repeatable: true, body: optional, state: stateOfBuyer, handle: with(resetBuyer)},
	{method: "POST", path: "/v1/buyers/erase", op: "erase_buyer", role: admin, repeatable: true, handle: with(eraseBuyer)},
	{method: "GET", path: ofReservation, op: opGet, role: read, sees: true, handle: getReservation},
	{method: "GET", path: "/v1/reservations", op: "find_reservations", role: read, query: []string{"buyer", "key", "reference", "preorders", "sku", "limit", "cursor", "ended", "spelling"}, handle: findReservations},
	{method: "GET", path: ofSKU + "/audit", op: "audit", role: read, handle: audit},
	{method: "GET", path: ofSKU + "/history", op: "get_history", role: read, query: []string{"since", "until", "step"}, handle: getHistory},
	{method: "GET", path: "/v1/sales", op: "list_sales", role: read, query: []string{"since", "until", "limit", "cursor"}, waits: true, handle: listSales},
	{method: "POST", path: "/v1/stock", op: "get_skus", role: read, sees: true, repeatable: true, handle: with(getSKUs)},
	{method: "GET", path: "/v1/diary", op: "list_notes", role: read, query: []string{"since", "until", "sku", "limit", "cursor"}, handle: getDiary},
	{method: "GET", path: ofSKU + "/reservations", op: "list_reservations", role: read, query: []string{"buyer", "key", "older_than", "limit", "cursor"}, handle: listReservations},
	{method: "POST", path: ofSKU + "/reservations/{id}/release", op: "release", role: admin, repeatable: true, state: stateOfReservation, handle: with(release)},

	{method: "GET", path: "/v1/cluster", op: "cluster", role: read, handle: showCluster},
	{method: "GET", path: "/v1/cluster/operations", op: "cluster_operations", role: read, handle: showOperations},
	{method: "GET", path: ofNode + "/removal", op: "show_removal", role: read, handle: showRemoval},
	{method: "POST", path: ofNode + "/drain", op: "drain_node", role: admin, repeatable: true, body: optional, state: stateOfNode, handle: changeNode(clusterconfig.Drain)},
	{method: "POST", path: ofNode + "/undrain", op: "undrain_node", role: admin, repeatable: true, body: optional, state: stateOfNode, handle: changeNode(clusterconfig.Undrain)},
	{method: "POST", path: ofNode + "/replace", op: "replace_node", role: admin, repeatable: true, body: optional, state: stateOfNode, handle: changeNode(clusterconfig.Replace)},
	{method: "DELETE", path: ofNode, op: "remove_node", role: admin, repeatable: true, body: optional, state: stateOfNode, handle: changeNode(clusterconfig.Remove)},
	{method: "POST", path: "/v1/cluster/shards/{shard}/handoff", op: "handoff_shard", role: admin, query: []string{"to"}, repeatable: true, body: optional, state: stateOfShard, handle: with(handoff)},
	{method: "POST", path: "/v1/cluster/split", op: "split_cluster", role: admin, repeatable: true, body: optional, state: stateOfSplit, handle: with(splitCluster)},
	{method: "POST", path: "/v1/cluster/stop-sales", op: opStopSales, role: admin, repeatable: true, body: optional, state: stateOfSales, handle: with(setSales(true))},
	{method: "POST", path: "/v1/cluster/resume-sales", op: "resume_sales", role: admin, repeatable: true, body: optional, state: stateOfSales, handle: with(setSales(false))},
	{method: "POST", path: "/v1/cluster/upgrade", op: "upgrade_cluster", role: admin, repeatable: true, body: optional, state: stateOfFormat, handle: with(upgradeCluster)},
	{method: "PUT", path: "/v1/cluster/returns-for", op: "set_returns_for", role: admin, query: []string{"dry_run"}, repeatable: true, handle: with(setReturnsFor)},
	{method: "GET", path: "/v1/cluster/tokens", op: "list_tokens", role: admin, handle: listTokens},
	{method: "PUT", path: ofToken, op: "put_token", role: admin, repeatable: true, state: stateOfToken, handle: with(putToken)},
	{method: "DELETE", path: ofToken, op: "revoke_token", role: admin, repeatable: true, body: optional, state: stateOfToken, handle: with(revokeToken)},

	// Probes need no token. One that is set up wrongly must not restart a process, so that parameters are
	// ignored where this could happen.
	{method: "GET", path: "/livez", op: "livez", role: everybody, lenient: true, handle: live},
	{method: "GET", path: "/readyz", op: "readyz", role: everybody, query: []string{"strict", "verbose"}, handle: ready},
	{method: "GET", path: "/startupz", op: "startupz", role: everybody, lenient: true, handle: started},

	{method: "GET", path: "/", op: "list_pages", role: everybody, handle: frontPage},
	{method: "GET", path: "/console/*", op: "console", role: everybody, raw: consoleFile},
	{method: "GET", path: "/console/stream", op: "console_stream", role: read, query: []string{"sku"}, raw: consoleStream},
	{method: "GET", path: "/problems", op: "list_problems", role: everybody, handle: problemIndex},
	{method: "GET", path: "/problems/{code}", op: "get_problem", role: everybody, handle: problemPage},
	{method: "GET", path: "/openapi.json", op: "openapi", role: everybody, handle: openAPI},
	{method: "GET", path: "/metrics", op: "metrics", role: read, raw: func(c *call) { c.MetricsPage.ServeHTTP(c.w, c.r) }},
	{method: "GET", path: "/debug/pprof/cmdline", op: opPprof, role: admin, raw: profile(pprof.Cmdline)},
	{method: "GET", path: "/debug/pprof/profile", op: opPprof, role: admin, raw: profile(pprof.Profile)},
	{method: "GET", path: "/debug/pprof/symbol", op: opPprof, role: admin, raw: profile(pprof.Symbol)},
	{method: "POST", path: "/debug/pprof/symbol", op: opPprof, role: admin, raw: profile(pprof.Symbol)},
	{method: "GET", path: "/debug/pprof/trace", op: opPprof, role: admin, raw: profile(pprof.Trace)},
	{method: "GET", path: "/debug/pprof/*", op: opPprof, role: admin, raw: profile(pprof.Index)},
}

var backupRoutes = []route{
	{method: "GET", path: "/v1/cluster/backup", op: opBackup, role: admin, waits: true, handle: backup},
	{method: "POST", path: "/v1/cluster/restore", op: "restore", role: admin, waits: true, handle: restore},
}

// profile serves a page of the profiler.
func profile(page http.HandlerFunc) func(*call) { return func(c *call) { page(c.w, c.r) } }
