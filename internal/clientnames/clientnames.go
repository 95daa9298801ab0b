// Package clientnames says what the client libraries call each operation of the API. The generators of the clients and
// of the API reference both use it.
package clientnames

import (
	"slices"
	"strings"
)

// Methods lists the methods of one operation in each client. A list is empty if the client does not offer the operation.
type Methods struct {
	Go               []string // Each name includes its type, as in "Client.Reserve".
	Python           []string
	TypeScriptAndPHP []string
}

// MethodsOf returns the methods of the operation with the given path and ID.
func MethodsOf(path, operationID string) Methods {
	methods := Methods{Go: goMethods[operationID]}
	if !IsGenerated(path, operationID) {
		return methods
	}
	names := []string{operationID}
	if operationID == "events" {
		names = append(names, "watch")
	}
	for _, name := range names {
		methods.Python = append(methods.Python, Python(name))
		methods.TypeScriptAndPHP = append(methods.TypeScriptAndPHP, CamelCase(name))
	}
	return methods
}

// goMethods has the methods of the Go client, which is written by hand, by operation ID.
var goMethods = map[string][]string{
	"reserve":               {"Client.Reserve"},
	"reserve_batch":         {"Client.ReserveAll"},
	"get_reservation":       {"Client.Reservation"},
	"extend":                {"Client.Extend"},
	"change":                {"Client.Change"},
	"confirm":               {"Client.Confirm", "Client.ConfirmRevision"},
	"cancel":                {"Client.Cancel"},
	"cancel_key":            {"Client.CancelKey"},
	"exchange":              {"Client.Exchange"},
	"ship":                  {"Client.Ship", "Client.ShipAs"},
	"cancel_shipment":       {"Client.CancelShipment"},
	"return":                {"Client.Return", "Client.ReturnAs"},
	"join_waitlist":         {"Client.JoinWaitlist"},
	"availability":          {"Client.Availability", "Client.AvailabilityFor", "Client.StrongAvailability"},
	"admission":             {"Client.Admission"},
	"create_purchase_token": {"Client.PurchaseToken", "Client.PurchaseTokenAs"},
	"events":                {"Client.Events", "Client.Watch"},
	"get_sku":               {"Stock.SKU"},
	"put_sku":               {"Stock.Create"},
	"patch_sku":             {"Stock.Change", "Stock.ChangeWithKey"},
	"pause":                 {"Stock.Pause"},
	"resume":                {"Stock.Resume", "Stock.ResumeVersion"},
	"restock":               {"Stock.Restock"},
	"adjust":                {"Stock.Adjust"},
	"count":                 {"Stock.Count", "Stock.CountByBooked"},
	"move":                  {"Stock.Move"},
	"movements_batch":       {"Stock.RecordMovements"},
	"audit":                 {"Stock.Audit"},
	"reset_buyers":          {"Stock.ResetBuyers"},
	"clear_waitlist":        {"Stock.ClearWaitlist"},
}

// notGenerated lists operations that the generated clients omit: the import of whole files, node discovery, the
// console's sales summary and its check of a change, the stock reconciliation, which is a troubleshooting tool, the
// batches that the clients form by themselves, and the batch of reads for Stockade's own commands.
var notGenerated = []string{
	"import_skus", "nodes", "audit", "audit_skus", "get_sales_summary", "check_change", "turns_batch", "tokens_batch", "reads_batch",
}

// IsGenerated reports whether the TypeScript, Python and PHP clients offer an operation. They omit cluster
// administration.
func IsGenerated(path, operationID string) bool {
	isForApplications := strings.HasPrefix(path, "/v1/") && !strings.HasPrefix(path, "/v1/cluster")
	return isForApplications && !slices.Contains(notGenerated, operationID)
}

// PascalCase converts a name from snake_case to PascalCase.
func PascalCase(name string) string {
	var b strings.Builder
	for word := range strings.SplitSeq(name, "_") {
		b.WriteString(strings.ToUpper(word[:1]) + word[1:])
	}
	return b.String()
}

// CamelCase converts a name from snake_case to camelCase.
func CamelCase(name string) string {
	return strings.ToLower(name[:1]) + PascalCase(name)[1:]
}

// pythonKeywords lists the Python keywords that occur as names in the API.
var pythonKeywords = []string{"from", "return", "with"}

// Python appends an underscore to a name that is a Python keyword. The client removes the underscore when it sends
// a request.
func Python(name string) string {
	if slices.Contains(pythonKeywords, name) {
		return name + "_"
	}
	return name
}
