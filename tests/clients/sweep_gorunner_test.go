package clients

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"stockade/router/api"
	"stockade/router/client"
)

// goParameters names the parameters that follow the context in each Go method that writes. A request stands for all
// arguments that have no parameter of their own.
var goParameters = map[string][]string{
	"Client.Reserve":         {"key", "request"},
	"Client.ReserveAll":      {"reservations"},
	"Client.JoinWaitlist":    {"key", "request"},
	"Client.Confirm":         {"id", "lines"},
	"Client.ConfirmRevision": {"id", "if_match", "lines"},
	"Client.Cancel":          {"id"},
	"Client.CancelKey":       {"idempotency_key", "buyer_id"},
	"Client.Extend":          {"id", "ttl_seconds"},
	"Client.Change":          {"key", "id", "if_match", "request"},
	"Client.Exchange":        {"key", "id", "request"},
	"Client.Return":          {"key", "id", "lines"},
	"Client.ReturnAs":        {"key", "id", "request"},
	"Client.Ship":            {"key", "id", "lines"},
	"Client.ShipAs":          {"key", "id", "request"},
	"Client.CancelShipment":  {"key", "id", "request"},
	"Stock.Create":           {"key", "sku", "request", "allow"},
	"Stock.Change":           {"sku", "request", "allow"},
	"Stock.ChangeWithKey":    {"key", "sku", "request", "allow"},
	"Stock.Restock":          {"key", "sku", "request", "allow"},
	"Stock.Adjust":           {"key", "sku", "request"},
	"Stock.Count":            {"key", "sku", "request"},
	"Stock.CountByBooked":    {"key", "sku", "request"},
	"Stock.Move":             {"key", "sku", "request"},
	"Stock.RecordMovements":  {"movements"},
	"Stock.Pause":            {"key", "sku"},
	"Stock.Resume":           {"key", "sku", "allow"},
	"Stock.ResumeVersion":    {"key", "sku", "if_match", "allow"},
	"Stock.ResetBuyers":      {"key", "sku"},
	"Stock.ClearWaitlist":    {"key", "sku"},
}

// isMissingInGo reports whether the argument under test is a header for which the Go method has no parameter.
func isMissingInGo(c *sweptCall) bool {
	missing := map[string][]string{
		"cancel":    {"key"},
		"confirm":   {"key"},
		"extend":    {"key"},
		"patch_sku": {"if_match"},
		"put_sku":   {"if_match", "if_none_match"},
	}
	return slices.Contains(missing[c.write.id], c.at.String()) || c.Method == "Stock.Change" && c.isKey()
}

// mayOmitInGo reports whether the Go client may omit an empty collection that is not nil, as its releases do.
func mayOmitInGo(c *sweptCall) bool {
	switch name := c.at[len(c.at)-1]; {
	case name == "metadata": // A new SKU has no metadata to remove.
		return c.write.id == "put_sku" && (c.value == nil || c.value == "" || c.isEmptyList() || c.isEmptyObject())
	case !c.isEmptyList():
		return false
	case name == "components":
		return c.write.id == "put_sku"
	case name == "any_of": // A node rejects a line that has neither alternatives nor a SKU.
		return true
	case name == "instead_of": // An exchange without it only adds units.
		return true
	case name == "lines": // Without lines, these writes add no units. The others would affect the whole reservation.
		return slices.Contains([]string{"reserve", "reserve_batch", "exchange"}, c.write.id)
	}
	return false
}

// removeGoDefaults removes the values that the Go client sends for arguments that its caller has left at zero.
func removeGoDefaults(got, want any) {
	switch got := got.(type) {
	case []any:
		if want, ok := want.([]any); ok && len(got) == 1 && len(want) == 1 {
			removeGoDefaults(got[0], want[0])
		}
	case map[string]any:
		want, _ := want.(map[string]any)
		for name, value := range got {
			isDefault := value == "" || value == 0.0 || name == "if_none_match" && value == "*" // Create never replaces a SKU.
			if _, isWanted := want[name]; isDefault && !isWanted {
				delete(got, name)
			}
			removeGoDefaults(value, want[name])
		}
	}
}

// goClients has the receivers of the methods, by the names of their types.
type goClients map[string]interface{ Close() }

func newGoClients(t *testing.T, node string) goClients {
	config := client.Config{Nodes: []string{node}, FixedNodes: true, Timeout: 10 * time.Minute, AttemptTimeout: time.Minute}
	c, err := client.New(config)
	if err != nil {
		t.Fatal(err)
	}
	s, err := client.NewStock(config)
	if err != nil {
		t.Fatal(err)
	}
	return goClients{"Client": c, "Stock": s}
}

func (clients goClients) close() {
	for _, c := range clients {
		c.Close()
	}
}

func (clients goClients) method(name string) reflect.Value {
	receiver, method, _ := strings.Cut(name, ".")
	return reflect.ValueOf(clients[receiver]).MethodByName(method)
}

// runGoSweep makes the calls of a sweep with the Go client.
func runGoSweep(t *testing.T, sweep *sweepInput) []sweepOutcome {
	for _, c := range sweep.Calls {
		if goParameters[c.Method] == nil {
			t.Fatalf("the sweep cannot call %s: add the method to goParameters", c.Method)
		}
	}
	outcomes := make([]sweepOutcome, len(sweep.Calls))
	clients := newGoClients(t, sweep.Node)
	var calls sync.WaitGroup
	for i, c := range sweep.Calls {
		if sweep.Concurrent {
			calls.Go(func() { outcomes[i] = clients.call(t, c) })
			continue
		}
		outcomes[i] = clients.call(t, c)
	}
	calls.Wait()
	clients.close()
	return outcomes
}

func (clients goClients) call(t *testing.T, c *sweptCall) sweepOutcome {
	parameters, err := goParametersOf(c, c.value)
	if err != nil {
		return sweepOutcome{Error: "the call would not compile: " + err.Error()}
	}
	values := []reflect.Value{reflect.ValueOf(t.Context())}
	for _, parameter := range parameters {
		values = append(values, reflect.ValueOf(parameter))
	}
	method := clients.method(c.Method)
	invoke := method.Call
	if method.Type().IsVariadic() {
		invoke = method.CallSlice
	}
	results := invoke(values)
	switch result := results[len(results)-1].Interface().(type) {
	case error:
		err = result
	case []client.ReserveResult:
		for _, item := range result {
			err = item.Err
		}
	case []client.MovementResult:
		for _, item := range result {
			err = item.Err
		}
	}
	if failure, ok := errors.AsType[*client.Error](err); ok && failure.Problem != nil {
		return sweepOutcome{Echo: failure.Problem.Detail}
	}
	if err == nil {
		return sweepOutcome{}
	}
	if kind := client.KindOf(err); kind != api.KindInvalid {
		t.Errorf("%v returned %v of kind %s, want an echo or the kind invalid", c, err, kind)
	}
	return sweepOutcome{Error: err.Error()}
}

// isGoZero reports whether a call has the same parameters without its value under test.
func isGoZero(c *sweptCall) bool {
	with, err := goParametersOf(c, c.value)
	without, errWithout := goParametersOf(c, omitted{})
	return err == nil && errWithout == nil && reflect.DeepEqual(with, without)
}

// goParametersOf returns the parameters of a call with the given value under test. It returns an error if Go's types
// cannot express the call.
func goParametersOf(c *sweptCall, value any) (parameters []any, err error) {
	signature := goClients{"Client": (*client.Client)(nil), "Stock": (*client.Stock)(nil)}.method(c.Method).Type()
	if isMissingInGo(c) {
		return nil, fmt.Errorf("the method has no parameter for %v", c.at)
	}
	rest := c.requestWith(value)
	if revision, ok := rest["if_match"].(string); ok && strings.HasPrefix(revision, `"`) {
		rest["if_match"] = json.Number(strings.Trim(revision, `"`))
	}
	if value == nil && len(c.at) > 0 && c.at[len(c.at)-1] == firstElement && c.write.id != "patch_sku" {
		return nil, errors.New("an element cannot be nil")
	}
	if codes, ok := rest["allow"].(string); ok && codes != "" { // Go takes a list.
		rest["allow"] = strings.Split(codes, ",")
	}
	arguments := make(map[string]any)
	for _, name := range goParameters[c.Method] {
		arguments[name] = rest[name]
		delete(rest, name)
	}
	if _, hasRequest := arguments["request"]; hasRequest {
		arguments["request"] = maps.Clone(rest)
		clear(rest)
	}
	for i, name := range goParameters[c.Method] {
		parameter, err := toGoValue(arguments[name], signature.In(i+1))
		if err != nil {
			return nil, err
		}
		if seconds, ok := parameter.(time.Duration); ok {
			parameter = time.Duration(int64(seconds) * int64(time.Second))
		}
		parameters = append(parameters, parameter)
	}
	if len(rest) > 0 {
		return nil, fmt.Errorf("the method has no parameter for %v", rest)
	}
	return parameters, nil
}

// toGoValue converts a JSON value. Null becomes the zero value, and an empty list becomes a slice that is not nil.
func toGoValue(value any, goType reflect.Type) (any, error) {
	text, err := json.Marshal(value)
	if err != nil {
		return nil, err
	}
	target := reflect.New(goType)
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(target.Interface()); err != nil {
		return nil, err
	}
	expandGoPlaceholders(target)
	return target.Elem().Interface(), nil
}

var goPlaceholders = map[string]any{"$nan": math.NaN(), "$infinity": math.Inf(1), "$unencodable": "\xff", "$function": func() {}}

// expandGoPlaceholders replaces each placeholder in a value by its Go value, if the type permits it.
func expandGoPlaceholders(v reflect.Value) {
	switch v.Kind() {
	case reflect.Pointer:
		expandGoPlaceholders(v.Elem())
	case reflect.Struct:
		for _, field := range v.Fields() {
			expandGoPlaceholders(field)
		}
	case reflect.Slice:
		for i := range v.Len() {
			expandGoPlaceholders(v.Index(i))
		}
	case reflect.Map:
		object := v.Interface().(map[string]any)
		for name, member := range object {
			expandGoPlaceholders(reflect.ValueOf(&member))
			object[name] = member
		}
	case reflect.Interface:
		if text, ok := reflect.TypeAssert[string](v); ok && goPlaceholders[text] != nil {
			v.Set(reflect.ValueOf(goPlaceholders[text]))
		} else {
			expandGoPlaceholders(v.Elem())
		}
	case reflect.String:
		if text, ok := goPlaceholders[v.String()].(string); ok {
			v.SetString(text)
		}
	}
}
