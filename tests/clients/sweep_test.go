package clients

import (
	"encoding/json"
	"fmt"
	"maps"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"stockade/tests/harness/proctest"
)

// The argument sweep gives every argument of every write each empty or invalid value of a language. A library must fail
// before it sends the call, or send what its caller wrote. sweptCall.permittedRequests has the only exceptions.

// commonValues are the empty and invalid values of all languages. A runner replaces each placeholder, which starts with
// a dollar sign, by a value of its language.
var commonValues = []any{nil, "", " ", 0.0, -1.0, false, []any{}, "$nan", "$infinity", "$unencodable", "$function"}

// emptyObject is not one of the commonValues, because PHP has only one empty array.
var emptyObject = map[string]any{}

// sweptLibrary describes the sweep of one library.
type sweptLibrary struct {
	values  []any // The values that the language has besides the commonValues.
	methods func(*sweptWrite) []string
	run     func(t *testing.T, sweep *sweepInput) []sweepOutcome
	// isAbsent reports whether the language cannot distinguish the value of a call from an omitted one.
	isAbsent func(*sweptCall) bool
}

var sweptLibraries = map[string]sweptLibrary{
	"go": {
		values:   []any{emptyObject},
		methods:  func(w *sweptWrite) []string { return w.methods.Go },
		run:      runGoSweep,
		isAbsent: isGoZero,
	},
	"typescript": {
		values:   []any{emptyObject, "$absent", "$lazy", "$set", "$map", "$invalidDate", "$symbol", "$bigint"},
		methods:  func(w *sweptWrite) []string { return w.methods.TypeScriptAndPHP },
		run:      sweepProgram("node sweep.mjs"),
		isAbsent: func(c *sweptCall) bool { return c.value == "$absent" && !c.selectsUnits() },
	},
	"python": {
		values:   []any{emptyObject, "$lazy", "$set", "$bytes"},
		methods:  func(w *sweptWrite) []string { return w.methods.Python },
		run:      sweepProgram("PYTHONPATH=../python python3 -B sweep.py"),
		isAbsent: func(*sweptCall) bool { return false },
	},
	"php": {
		values:  []any{"$lazy", "$nested"},
		methods: func(w *sweptWrite) []string { return w.methods.TypeScriptAndPHP },
		run:     sweepProgram("php -d display_errors=stderr sweep.php"),
		isAbsent: func(c *sweptCall) bool {
			isNamedArgument := len(c.at) == 1 && (c.write.id != "patch_sku" || c.place() != "")
			return c.value == nil && (isNamedArgument || c.isItemField())
		},
	},
}

// sweepInput is the input of a runner.
type sweepInput struct {
	Node       string       `json:"node"`
	Concurrent bool         `json:"concurrent"` // Whether to start all calls together, so that they form batches.
	Calls      []*sweptCall `json:"calls"`
}

// sweptCall is a call that has its required arguments, and one value under test.
type sweptCall struct {
	Method    string `json:"method"`
	Arguments []any  `json:"arguments"` // An object with all arguments, or in TypeScript the subject and the options.
	Getters   bool   `json:"getters"`   // Whether TypeScript passes class instances with getters instead of plain objects.

	language string
	write    *sweptWrite
	at       argumentPath // The place of the value. It is empty if the value replaces TypeScript's options.
	value    any
	isValid  bool

	fixedArguments map[string]any // The retry sweep sets all arguments, and has no value under test.
}

// sweepOutcome is the result of a call. Echo and Error are empty if the call succeeded without a request.
type sweepOutcome struct {
	Echo  string // An echoedRequest, if the library sent the call.
	Error string // The reason why the library did not send the call.
}

func TestArgumentSweep(t *testing.T) {
	writes := readWrites(t)
	for language, library := range sweptLibraries {
		t.Run(language, func(t *testing.T) {
			sweep := &sweepInput{Node: startEchoStub(t)}
			for _, w := range writes {
				for _, method := range library.methods(w) {
					sweep.Calls = append(sweep.Calls, callsOf(language, w, method)...)
				}
			}
			t.Run("alone", func(t *testing.T) { checkSweep(t, sweep, library.run(t, sweep)) })
			if language != "php" { // PHP has no automatic batching.
				sweep.Concurrent = true
				t.Run("concurrent", func(t *testing.T) { checkSweep(t, sweep, library.run(t, sweep)) })
			}
		})
	}
}

// TestSweepCoversEveryWrite fails for a write that the sweep would skip for a library, unless the write is listed.
func TestSweepCoversEveryWrite(t *testing.T) {
	withoutMethod := map[string][]string{
		"go": {
			"actions_batch", "change_skus", "counts_batch", "delete_sku", "erase_buyer", "import_skus", "release",
			"reset_buyer", "ship_sku", "undo_change",
		},
		"typescript": {"import_skus"},
		"python":     {"import_skus"},
		"php":        {"import_skus"},
	}
	for _, w := range readWrites(t) {
		for language, library := range sweptLibraries {
			isListed := strings.HasPrefix(w.path, "/v1/cluster/") || slices.Contains(withoutMethod[language], w.id)
			if !isListed && len(library.methods(w)) == 0 {
				t.Errorf("the sweep has no %s method for %s: add the method to internal/clientnames, or list the write here", language, w.id)
			}
		}
	}
}

// sweepProgram returns a function that runs a program of router/client/conformance.
func sweepProgram(command string) func(*testing.T, *sweepInput) []sweepOutcome {
	return func(t *testing.T, sweep *sweepInput) []sweepOutcome {
		needClients(t)
		input, err := json.Marshal(sweep)
		if err != nil {
			t.Fatal(err)
		}
		shell := proctest.ShellDir{T: t, Dir: filepath.Join(clientsDir, "conformance")}
		return decodeJSON[[]sweepOutcome](t, shell.Run(command, input))
	}
}

// callsOf returns the calls for one method.
func callsOf(language string, w *sweptWrite, method string) (calls []*sweptCall) {
	values := slices.Concat(commonValues, sweptLibraries[language].values)
	add := func(at argumentPath, value any, isValid bool) {
		c := &sweptCall{Method: method, language: language, write: w, at: at, value: value, isValid: isValid}
		c.Arguments = c.positionalArguments()
		calls = append(calls, c)
	}
	w.arguments.visit(nil, func(at argumentPath, valid any) {
		add(at, valid, true)
		if language == "typescript" {
			withGetters := *calls[len(calls)-1]
			withGetters.Getters = true
			calls = append(calls, &withGetters)
		}
		for _, value := range values {
			add(at, value, false)
		}
	})
	for _, unknown := range []string{"mistyped", "key"} {
		if w.arguments.Properties[unknown] == nil {
			add(argumentPath{unknown}, "a-value", false)
		}
	}
	if language == "typescript" { // The other languages check the form of the options themselves.
		for _, options := range values {
			add(nil, options, false)
		}
	}
	return calls
}

func (c *sweptCall) positionalArguments() []any {
	subject := c.write.subject()
	if len(c.at) == 0 {
		if subject == "" {
			return []any{c.value}
		}
		return []any{c.requestWith(omitted{})[subject], c.value}
	}
	request := c.requestWith(c.value)
	if c.language != "typescript" || subject == "" || c.at[0] == subject {
		return []any{request}
	}
	options := maps.Clone(request)
	delete(options, subject)
	return []any{request[subject], options}
}

// requestWith returns the arguments of the call by their names, with another value under test.
func (c *sweptCall) requestWith(value any) map[string]any {
	if c.fixedArguments != nil {
		return maps.Clone(c.fixedArguments)
	}
	if len(c.at) > 0 {
		return c.write.arguments.sampleWith(c.at, value).(map[string]any)
	}
	request := make(map[string]any)
	if subject := c.write.subject(); subject != "" {
		request[subject] = c.write.arguments.Properties[subject].sample(subject)
	}
	return request
}

// place returns "path", "query" or "header", or "" for a value in the body.
func (c *sweptCall) place() string { return c.write.places[c.at.String()] }

func (c *sweptCall) isItemField() bool { return c.write.isBatch() && len(c.at) == 3 }

func (c *sweptCall) isKey() bool {
	return c.at.String() == "key" || c.isItemField() && c.at[2] == "idempotency_key"
}

// selectsUnits reports whether the value under test is a list without which the write applies to the whole reservation.
func (c *sweptCall) selectsUnits() bool {
	return c.at.String() == "lines" && slices.Contains([]string{"confirm", "ship", "cancel_shipment", "return"}, c.write.id)
}

func (c *sweptCall) isEmptyList() bool { return reflect.DeepEqual(c.value, []any{}) }

func (c *sweptCall) isEmptyObject() bool { return reflect.DeepEqual(c.value, emptyObject) }

// wantsObject reports whether the value under test is the metadata or the item of a batch.
func (c *sweptCall) wantsObject() bool {
	return c.at.String() == "metadata" || c.write.isBatch() && len(c.at) == 2
}

// becomesNull reports whether TypeScript may send null in an item of a batch, so that the node rejects only that item.
func (c *sweptCall) becomesNull() bool {
	return c.language == "typescript" && c.write.isBatch() && slices.Contains([]string{"$nan", "$infinity", "$invalidDate"}, fmt.Sprint(c.value))
}

func (c *sweptCall) isBlank() bool { return c.value == "" || c.value == " " }

func (c *sweptCall) String() string {
	arguments, _ := json.Marshal(c.Arguments) // The runner has received the same text.
	return fmt.Sprintf("%s%s", c.Method, arguments)
}

// checkSweep checks the outcomes of all calls of one library.
func checkSweep(t *testing.T, sweep *sweepInput, outcomes []sweepOutcome) {
	if len(outcomes) != len(sweep.Calls) {
		t.Fatalf("the runner reported %d outcomes, want %d", len(outcomes), len(sweep.Calls))
	}
	sent := 0
	batched := 0
	isSendable := make(map[string]bool) // A library that rejects everything must not pass.
	for i, c := range sweep.Calls {
		outcome := outcomes[i]
		if c.isValid && (c.language != "go" || !isMissingInGo(c)) {
			argument := c.write.id + " " + c.at.String()
			isSendable[argument] = isSendable[argument] || outcome.Echo != ""
			isSendable[c.Method] = isSendable[c.Method] || outcome.Echo != ""
		}
		if outcome.Echo == "" {
			isEmptyBatch := c.write.isBatch() && len(c.at) == 1 && (c.isEmptyList() || c.language == "go" && c.value == nil)
			if outcome.Error == "" && !isEmptyBatch {
				t.Errorf("%v succeeded without a request, want a request or an error", c)
			}
			continue
		}
		echo := decodeJSON[echoedRequest](t, []byte(outcome.Echo))
		sent++
		if echo.isAutomaticBatch(c.write) {
			batched++
		}
		if err := c.checkRequest(&echo); err != nil {
			t.Errorf("%v: %v", c, err)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(isSendable)) {
		if !isSendable[name] {
			t.Errorf("%s: no call with a valid value was sent, want at least one", name)
		}
	}
	if sweep.Concurrent && batched == 0 {
		t.Error("no call joined an automatic batch, want some")
	}
	t.Logf("of %d calls, %d were sent, and %d of those joined an automatic batch", len(outcomes), sent, batched)
}

// checkRequest returns an error unless the request is one that the call permits.
func (c *sweptCall) checkRequest(echo *echoedRequest) error {
	got, err := echo.arguments(c.write)
	if err != nil {
		return err
	}
	hasGeneratedKey := removeGeneratedKeys(got)
	permitted := c.permittedRequests(hasGeneratedKey)
	for _, want := range permitted {
		if c.isSameRequest(got, want) {
			return nil
		}
	}
	// A confirm, a cancellation and an extension are idempotent, so a batch accepts no key for them.
	isKeyless := echo.isAutomaticBatch(c.write) && slices.Contains([]string{"confirm", "cancel", "extend"}, c.write.id)
	if isKeyless && c.isKey() && c.isSameRequest(got, c.requestWith(omitted{})) {
		return nil
	}
	return fmt.Errorf("the node saw %v, want an error or one of %v", got, permitted)
}

// permittedRequests returns the arguments that a node may see for a call, apart from generated keys.
func (c *sweptCall) permittedRequests(hasGeneratedKey bool) []map[string]any {
	if len(c.at) == 0 {
		if c.value == nil || c.value == "$absent" || c.isEmptyObject() {
			return []map[string]any{c.requestWith(omitted{})}
		}
		return nil
	}
	permitted := []map[string]any{c.requestWith(c.value)}
	if c.mayOmit(hasGeneratedKey) {
		permitted = append(permitted, c.requestWith(omitted{}))
	}
	if c.language == "php" && c.isEmptyList() && c.wantsObject() {
		permitted = append(permitted, c.requestWith(emptyObject))
	}
	if c.becomesNull() {
		permitted = append(permitted, c.requestWith(nil))
	}
	if c.isKey() && c.value == "$bytes" { // Python's notation is a stable key.
		permitted = append(permitted, c.requestWith("b'$bytes'"))
	}
	return permitted
}

// mayOmit reports whether a library may send a call without the value under test.
func (c *sweptCall) mayOmit(hasGeneratedKey bool) bool {
	isAbsent := sweptLibraries[c.language].isAbsent(c)
	switch {
	case c.isKey(): // The library retries, so it must replace an empty key. The number 0 is a key.
		isFalsy := c.value == nil || c.value == false || c.becomesNull()
		isEmpty := isAbsent || isFalsy || c.isBlank() || c.isEmptyList() || c.isEmptyObject()
		return isEmpty && hasGeneratedKey
	case isAbsent:
		return true
	case c.place() == "query": // A query cannot express null, or the empty list of Go's variadic parameter.
		return c.value == nil || c.language == "go" && c.isEmptyList()
	case c.language == "go":
		return mayOmitInGo(c)
	}
	return false
}

// isSameRequest compares arguments. Parameters and keys are compared as text, without the spaces that HTTP removes from
// a header.
func (c *sweptCall) isSameRequest(got, want map[string]any) bool {
	if revision := want["if_match"]; c.Method == "Client.ConfirmRevision" && (revision == nil || revision == 0.0) {
		want["if_match"] = 1 // Revision 0 is how an event describes a reservation that was never changed.
	}
	for name, value := range want {
		switch place := c.write.places[name]; {
		case place == "header" && c.language == "go" && name == "if_match": // Go takes a number.
			want[name] = fmt.Sprintf(`"%s"`, strings.Trim(fmt.Sprint(value), `"`))
		case place == "header":
			want[name] = strings.TrimSpace(fmt.Sprint(value))
		case place == "query" && c.language == "php" && value == false:
			want[name] = "0"
		case place != "":
			want[name] = fmt.Sprint(value)
		}
	}
	if c.isKey() && c.isItemField() {
		for _, request := range []map[string]any{got, want} {
			item := request[c.at[0]].([]any)[0].(map[string]any)
			if key, ok := item["idempotency_key"]; ok {
				item["idempotency_key"] = strings.TrimSpace(fmt.Sprint(key))
			}
		}
	}
	if c.language == "go" {
		removeGoDefaults(got, want)
	}
	return reflect.DeepEqual(got, want)
}

var generatedKey = regexp.MustCompile(`^[0-9a-f]{8}-[0-9a-f]{4}-7[0-9a-f-]{21}$`)

// removeGeneratedKeys removes the generated keys from a JSON value, and reports whether it had one.
func removeGeneratedKeys(value any) (found bool) {
	switch value := value.(type) {
	case []any:
		for _, element := range value {
			found = removeGeneratedKeys(element) || found
		}
	case map[string]any:
		for name, member := range value {
			isGenerated := (name == "key" || name == "idempotency_key") && generatedKey.MatchString(fmt.Sprint(member))
			if isGenerated {
				delete(value, name)
			}
			found = isGenerated || removeGeneratedKeys(member) || found
		}
	}
	return found
}
