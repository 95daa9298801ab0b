package repository

import (
	"fmt"
	"go/ast"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// These tests check the steps of docs/contributing/recipes.md that no test of behavior would miss. Each test lists the things
// of one kind, such as the commands, and requires every step's place to name each of them. That shows that a step was not
// forgotten. The tests of the feature must show that it was done right.

// step is a place that a recipe changes.
type step struct {
	place string // See sources.text.
	// pattern is the regular expression that the place must match, in which NAME stands for the name. The default is the word.
	pattern string
	exempt  string // The names to which the step does not apply, separated by spaces.
}

// checkSteps reports each name that the place of a step lacks.
func (s sources) checkSteps(names []string, steps ...step) {
	s.t.Helper()
	if len(names) == 0 {
		s.t.Errorf("found no names to look for in %s", steps[0].place)
	}
	for _, step := range steps {
		text := s.text(step.place)
		exempt := strings.Fields(step.exempt)
		if step.pattern == "" {
			step.pattern = `\bNAME\b`
		}
		for _, name := range names {
			pattern := strings.ReplaceAll(step.pattern, "NAME", regexp.QuoteMeta(name))
			if !slices.Contains(exempt, name) && !regexp.MustCompile(pattern).MatchString(text) {
				s.t.Errorf("%s lacks %s (no match for %s): see docs/contributing/recipes.md, and exempt the name here if the step does not apply",
					step.place, name, pattern)
			}
		}
	}
}

// filter returns the names for which keep returns true.
func filter(names []string, keep func(string) bool) []string {
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return !keep(name) })
}

func TestRecipeForCommands(t *testing.T) {
	s := readSources(t)
	commands := s.find("allocator/fields.go#commandFactories", `zeroCommand\[(\w+)\]`)
	structs := s.structs("allocator/*.go")
	withField := func(names ...string) []string {
		return filter(commands, func(command string) bool {
			return slices.ContainsFunc(names, func(name string) bool { return hasField(structs[command], name) })
		})
	}
	const kind, typeName = `\bKindNAME\b`, `allocator\.NAME\b`
	s.checkSteps(commands,
		step{place: "allocator/ledger/*.go#dispatch", pattern: typeName, exempt: "RaiseRules"},
		// The exempt commands are those of format 5 and earlier.
		step{place: "allocator/*.go", pattern: `\*NAME\) RequiredRules\(`, exempt: `
			Cancel Extend TransferOut TransferAck VerifyStateHash SetReturnWindow ReportStockLevel EraseBuyer EnableFormat5
			ActivateWaitlistEntry SetSalesState`},
		step{place: "allocator/ledger/fuzz_test.go#sampleCommands", pattern: typeName},
		step{place: "raftfsm/entry_test.go#TestEntryFixtures", pattern: typeName, exempt: `
			Confirm Cancel Extend Return TransferOut TransferAck SetReturnWindow Ship ShipSoldBefore Change DeleteSKU
			ReportStockLevel EraseBuyer ActivateWaitlistEntry SetSalesState`},
	)
	s.checkSteps(withField("Key"),
		step{place: "allocator/peek.go#hasIdempotencyKey", pattern: kind, exempt: "JoinWaitlist SealKey ShipSoldBefore SetPaused CountBuyerUnits"},
		// The first two store a reservation as a Reserve does.
		step{place: "allocator/internal/records/*.go#isValidRecord", pattern: kind, exempt: "JoinWaitlist ReenterOrder SealKey"},
	)
	s.checkSteps(withField("BuyerID"),
		step{place: "allocator/peek.go#CreatesReservation", pattern: kind, exempt: "EraseBuyer"},
		step{place: "allocator/peek.go#KeyAndBuyerOf", pattern: kind, exempt: "EraseBuyer"},
	)
	s.checkSteps(withField("Lines", "ID"), step{place: "raftfsm/*.go#cartOf", pattern: typeName, exempt: "JoinWaitlist ActivateWaitlistEntry"})
	s.checkSteps(withField("Lines"), step{place: "shard/leader/waitqueue/*.go#linesTakenBy", pattern: typeName, exempt: `
			Return Ship JoinWaitlist CancelShipment`})
	s.checkSteps(withField("At"), step{place: "allocator/ledger/*.go#reportsPhysicalEvent", pattern: kind, exempt: "ShipSoldBefore MoveStock"})
}

func TestRecipeForEndpoints(t *testing.T) {
	s := readSources(t)
	var audited []string
	for _, item := range s.openAPI().Root["paths"].(map[string]any) {
		for _, method := range []string{"put", "post", "patch", "delete"} {
			op, _ := item.(map[string]any)[method].(map[string]any)
			if needsAdministrativeRole.MatchString(fmt.Sprint(op["security"])) {
				audited = append(audited, op["operationId"].(string))
			}
		}
	}
	s.checkSteps(audited, step{place: "router/console/assets/diary.js", pattern: `\bNAME: \(`, exempt: "acknowledge_backup"})
}

var needsAdministrativeRole = regexp.MustCompile(`\b(stock|staff|admin)\b`)

func TestRecipeForActions(t *testing.T) {
	s := readSources(t)
	s.checkSteps(s.find("router/api/*.go", `(\w+) ActionOp = "`),
		step{place: "router/api/reservation.go#Validate"},
		step{place: "router/actions.go"},
		step{place: "router/client/reservations.go"},
		step{place: "router/client/*.go#ownRequest", exempt: "ActionConfirm ActionCancel"},
	)
	s.checkSteps(s.find("router/api/*.go", `Action(\w+) ActionOp = "`), step{place: "router/keys.go", pattern: `\bdomainNAME\b`, exempt: `
			Confirm Cancel Extend`})
	s.checkSteps(s.find("router/api/*.go", `ActionOp = "(\w+)"`), step{place: "router/input/documented_limits.go", pattern: `"Action\.op": .*"NAME"`})
}

// formatGate matches the error for a field that the cluster's format cannot store yet.
const formatGate = `NotFinalized\("the field NAME"\)`

func TestRecipeForReservationFields(t *testing.T) {
	s := readSources(t)
	stored := s.structs("allocator/*.go")["Reservation"]
	var names, jsonNames []string
	for _, f := range s.structs("router/api/*.go")["ReserveRequest"] {
		if hasField(stored, f.name) && f.name != "Lines" {
			names = append(names, f.name)
			jsonNames = append(jsonNames, f.jsonName)
		}
	}
	const inName = `NAME` // These places have the name inside their identifiers.
	s.checkSteps(names,
		step{place: "router/reserve.go#encodeReserve", pattern: `req\.NAME\b`},
		step{place: "router/reserve.go#encodeReserve", pattern: `(?s)newCanonicalBody.*\.NAME\b`},
		step{place: "router/key_reuse.go", exempt: "BuyerID"}, // A key is scoped to its buyer.
		step{place: "allocator/rules.go", exempt: "BuyerID Reference"},
		step{place: "allocator/internal/records/erase.go", pattern: inName, exempt: "Reference"},
		step{place: "allocator/internal/records/receipts.go", pattern: inName, exempt: "BuyerID Reference"},
		step{place: "allocator/ledger/*.go#replayReserveFromReceipt"},
		step{place: "allocator/ledger/*.go#writeBuyerAndReference", pattern: inName},

		step{place: "router/api/*.go#WaitlistRequest"},
		step{place: "router/waitlist.go"},
		step{place: "router/api/*.go#ChangeRequest"},
		step{place: "router/api/*.go#Action"},
		step{place: "router/httpapi/reservations.go"},
		step{place: "router/client/reservations.go"},
		step{place: "router/client/batchable.go"},
		step{place: "router/actions.go"},
		step{place: "allocator/*.go#Change", pattern: inName},
		step{place: "router/api/*.go#ReenterOrder"},
		step{place: "router/reenter.go"},
		step{place: "cmd/stockade/reentry/*.go"},
		step{place: "shard/recovery/*.go"},
		step{place: "cmd/stockade/commands/clustercmd/recover_lists.go"},
		step{place: "router/search.go", pattern: inName},
		step{place: "allocator/filter.go", pattern: inName},
		step{place: "cmd/stockade/exporter/*.go#queueReservations"},
		step{place: "cmd/stockade/commands/ordercmd/*.go"},

		step{place: "allocator/ledger/replay_test.go"},
		step{place: "allocator/ledger/fuzz_test.go"},
		step{place: "allocator/ledger/model_*_test.go"},
	)
	s.checkSteps(jsonNames,
		step{place: "router/*.go#encodeReserve", pattern: formatGate, exempt: "buyer_id reference"},
		step{place: "cmd/stockade/exporter/*.go#upsertReservationsSQL"},
		step{place: "cmd/stockade/exporter/postgres_schema.go"},
		step{place: "router/console/assets/*.js", pattern: `\.NAME\b`},
		step{place: "docs/limits.md"},
		step{place: "docs/selling/events.md"},
		step{place: "docs/selling/postgresql.md"},
	)
}

func TestRecipeForEvents(t *testing.T) {
	s := readSources(t)
	types := s.find("router/api/*.go", `EventType = "([\w.]+)"`)
	s.checkSteps(types, step{place: "docs/selling/events.md"})
	// TypedEvent covers the other types by their prefix.
	ownShapes := filter(types, func(name string) bool {
		return !strings.HasPrefix(name, "reservation.") && !strings.HasPrefix(name, "sku.")
	})
	s.checkSteps(ownShapes, step{place: "router/client/typescript/stockade.d.cts", pattern: `Told<'NAME'`})

	s.checkSteps(s.find("router/api/*.go", `Event(\w+) EventType = "`),
		step{place: "router/httpapi/events.go#eventTypes", pattern: `api\.EventNAME\b`},
		// The exporter stores most events by the state in their data, whatever their type.
		step{place: "cmd/stockade/exporter/*.go", pattern: `api\.EventNAME\b`, exempt: `
			Reserved Canceled Expired Extended Changed Shipped ShippedLate Ready Waiting Offered Unlisted SKUChanged Restocked
			Adjusted SKUShipped Counted SKULow SKUSoldOut SKUBack Moved`},
		step{place: "cmd/stockade/reentry/missing/*.go", pattern: `api\.EventNAME\b`, exempt: `
			Reserved Ready SKUShipped ShippedByTime SKULow SKUSoldOut SKUBack SKU`},
	)
	s.checkSteps(s.find("router/httpapi/events.go#eventTypes", `allocator\.Event(\w+):`),
		step{place: "shard/recovery/*.go", pattern: `allocator\.EventNAME\b`, exempt: `
			Reserved Canceled Expired Extended ReservationChanged PreorderReady Waitlisted WaitlistOffered LeftWaitlist
			ReservationSnapshot SKUShipped ShippedByTime SKULow SKUSoldOut SKUBackInStock SKUSnapshot`},
	)

	structs := s.structs("allocator/*.go")
	var lists []string
	for _, f := range slices.Concat(structs["Event"], structs["Reservation"]) {
		if f.typeName == "[]Line" {
			lists = append(lists, f.name)
		}
	}
	s.checkSteps(lists, step{place: "router/httpapi/truncate.go"})
}

func TestRecipeForPolicyFields(t *testing.T) {
	s := readSources(t)
	// Every format that a release serves can store these fields.
	const storedByAllFormats = `max_per_reservation max_per_buyer buyer_required limit_group safety_stock sale_starts_at draw_seconds
		sale_ends_at backorder_limit expected_at low_at default_ttl_seconds max_ttl_seconds max_hold_seconds
		late_confirm require_token watch`
	s.checkSteps(s.find("router/policy/fields.go#Fields", `\{Name: "(\w+)"`),
		step{place: "router/*.go#putCommand", pattern: formatGate, exempt: storedByAllFormats},
		step{place: "router/imports/export.go#columnOrder"},
	)
	var names []string
	for _, f := range s.structs("allocator/*.go")["Policy"] {
		names = append(names, f.name)
	}
	s.checkSteps(names,
		// The exempt fields have their room already.
		step{place: "allocator/ledger/*.go#writeStock", exempt: `
			SafetyStock MaxPerReservation MaxPerBuyer DefaultTTL MaxTTL MaxReservationLifetime SaleStarts SaleEnds LateConfirm
			Paused HasOwnMetrics RequirePurchaseToken BuyerRequired RestockExpectedAt AnchorNeedsStock Deleted IsBundle
			Untracked LimitGroup DrawLength`},
		step{place: "shard/shardrpc/stockcodec.go", exempt: `
			Version MaxPerReservation MaxPerBuyer DefaultTTL MaxTTL MaxReservationLifetime LateConfirm HasOwnMetrics
			RequirePurchaseToken BuyerRequired BackorderLimit LowAt AnchorNeedsStock Incarnation LimitGroup InternalChanges`},
	)
}

func TestRecipeForObjections(t *testing.T) {
	s := readSources(t)
	s.checkSteps(s.find("router/api/objection.go", `(Objection\w+) = "`),
		step{place: "router/api/objection.go#ObjectionCodes"},
	)
	s.checkSteps(s.find("router/plan/*.go", `\.Object\(api\.(\w+)`),
		// Only the rows of a file meet the exempt objections.
		step{place: "router/httpapi/objections_test.go#TestEveryPathHasTheSamePlan", exempt: `
			ObjectionSimilarSKU ObjectionCountCreatesSKU ObjectionChangedSinceExport ObjectionEmptiesCatalog
			ObjectionEmptiedStart`},
	)
	s.checkSteps(s.find("router/api/objection.go", `Objection\w+ = "([\w-]+)"`), step{place: "docs/api.md", pattern: "`NAME`"})
}

func TestRecipeForMonitoring(t *testing.T) {
	s := readSources(t)
	const program = "cmd/*/*/*.go internal/*/*.go raftfsm/*.go raftfsm/*/*.go router/*.go router/*/*.go shard/*.go shard/*/*.go shard/*/*/*.go"
	// The table of that page is generated from the registered metrics.
	s.checkSteps(s.find(program, `(?:Name: +|NewDesc\(\s*)"(stockade_\w+)",`), step{place: "docs/metrics.md"})

	s.checkSteps(s.find("internal/overload/*.go", `(?m)^\t([A-Z]\w+): +"`), step{place: program, pattern: `overload\.NAME\b`})

	s.checkSteps(s.find("deploy/prometheus/alerts.yml", `alert: Stockade(\w+)`), step{
		place: "tests/e2e/*_test.go", pattern: `("|Stockade)NAME\b`,
		exempt: "ConnectionsWaiting EventsAbandoned SalesHistoryShortened",
	})

	var thresholds []string
	for _, d := range s.declarations("router/diagnose/*.go") {
		if _, isValue := d.node.(*ast.ValueSpec); isValue && ast.IsExported(d.name) && !strings.Contains(d.text, `"`) {
			thresholds = append(thresholds, d.name)
		}
	}
	s.checkSteps(thresholds, step{place: "deploy/dashboards/*_test.go#TestAlertThresholdsMatchDiagnose", exempt: "MaxFsync CertExpiryCritical"})
}

func TestRecipeForConsoleNumbers(t *testing.T) {
	s := readSources(t)
	structs := s.structs("router/api/console.go")
	var names, jsonNames []string
	for _, f := range slices.Concat(structs["Moment"], structs["Second"], structs["BusySKU"]) {
		names = append(names, f.name)
		jsonNames = append(jsonNames, f.jsonName)
	}
	s.checkSteps(names,
		step{place: "router/console/*.go router/httpapi/console.go"},
		step{place: "cmd/stockade/commands/diagnosecmd/top.go", exempt: `
			Node Viewer Group IsGroupUnlisted SoldInTotal GoneAt Flows Waiting Cluster Problems P50 Stock LimitGroup Asked
			Drawing`},
	)
	s.checkSteps(jsonNames, step{place: "router/console/assets/*.js", exempt: "sold_in_total"})
}
