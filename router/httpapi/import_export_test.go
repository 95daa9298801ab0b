package httpapi

import (
	"encoding/csv"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"stockade/internal/testutil/testseed"
	"stockade/router/api"
	"stockade/router/policy"
)

// sheet is a CSV export, whose first row has the headings.
type sheet [][]string

func (h *harness) exportSheet(prefix string) sheet {
	h.t.Helper()
	body := h.do("GET", "/v1/skus?prefix="+prefix, "", "Accept: text/csv").wantStatus(http.StatusOK).body
	rows, err := csv.NewReader(strings.NewReader(strings.TrimPrefix(string(body), "\uFEFF"))).ReadAll()
	if err != nil {
		h.t.Fatal(err)
	}
	return rows
}

func (s sheet) cell(row int, heading string) *string { return &s[row][slices.Index(s[0], heading)] }

// with returns a copy whose first SKU has other cells. The arguments are pairs of a heading and a cell.
func (s sheet) with(cells ...string) sheet {
	edited := s.without()
	for pair := range slices.Chunk(cells, 2) {
		*edited.cell(1, pair[0]) = pair[1]
	}
	return edited
}

// without returns a copy that lacks some columns.
func (s sheet) without(headings ...string) sheet {
	rest := make(sheet, len(s))
	for i, row := range s {
		for column, cell := range row {
			if !slices.Contains(headings, s[0][column]) {
				rest[i] = append(rest[i], cell)
			}
		}
	}
	return rest
}

func (s sheet) String() string {
	var text strings.Builder
	_ = csv.NewWriter(&text).WriteAll(s) // Writing to a builder cannot fail.
	return text.String()
}

// mergedField is a field with the cells that it can have. The first one is its default.
type mergedField struct {
	heading string
	isText  bool
	values  []string
}

var mergedFields = []mergedField{
	{"max_per_reservation", false, []string{"0", "1", "2"}},
	{"safety_stock", false, []string{"0", "1", "2"}},
	{"low_at", false, []string{"0", "5", "7"}},
	{"default_ttl_seconds", false, []string{"600", "60", "90"}},
	{"watch", false, []string{"false", "true"}},
	{"late_confirm", true, []string{"retake", "reject"}},
	{"limit_group", true, []string{"", "shoes", "caps"}},
	{"sale_ends_at", true, []string{"", "2090-01-01T00:00:00.000Z", "2091-01-01T00:00:00.000Z"}},
	{"name", true, []string{"", "Blue mug", `Mug, "große"; rot`}},
	{"color", true, []string{"", "red", "blue"}}, // These are members of the metadata.
	{"size", true, []string{"", "S", "L"}},
}

// fieldValues has a value for each of mergedFields, by heading.
type fieldValues map[string]string

func (v fieldValues) metadata() string {
	members := make(map[string]string)
	for _, name := range []string{"name", "color", "size"} {
		if v[name] != "" {
			members[name] = v[name]
		}
	}
	if len(members) == 0 {
		return ""
	}
	text, _ := json.Marshal(members) // They are all strings.
	return string(text)
}

// putFields gives a SKU exactly these values.
func (h *harness) putFields(sku string, v fieldValues) {
	h.t.Helper()
	members := []string{`"metadata":null`}
	for _, f := range mergedFields[:len(mergedFields)-3] {
		value := v[f.heading]
		if value == "" {
			value = "null"
		} else if f.isText {
			value = `"` + value + `"`
		}
		members = append(members, `"`+f.heading+`":`+value)
	}
	h.do("PATCH", "/v1/skus/"+sku, "{"+strings.Join(members, ",")+"}").wantStatus(http.StatusOK)
	if metadata := v.metadata(); metadata != "" {
		h.do("PATCH", "/v1/skus/"+sku, `{"metadata":`+metadata+`}`).wantStatus(http.StatusOK)
	}
}

// TestImportMergesFieldByField edits random cells of an export and deletes random columns, while another user changes random
// fields. The result must be that of a merge of each field.
func TestImportMergesFieldByField(t *testing.T) {
	const rounds, skus = 12, 12
	random := testseed.Rand(t)
	change := func(v fieldValues, percent int) fieldValues {
		changed := maps.Clone(v)
		for _, f := range mergedFields {
			if random.IntN(100) < percent {
				changed[f.heading] = f.values[random.IntN(len(f.values))]
			}
		}
		return changed
	}
	h := newHarness(t)
	outcomes := make(map[api.ImportOutcome]int)
	for round := range rounds {
		prefix := fmt.Sprintf("round%c-", 'a'+round)
		var exported, current, edited [skus]fieldValues
		for i := range skus {
			exported[i] = change(fieldValues{}, 100)
			h.do("PUT", fmt.Sprintf("/v1/skus/%s%c", prefix, 'a'+i), `{"on_hand":10,"max_per_buyer":1}`).wantStatus(http.StatusCreated)
			h.putFields(fmt.Sprintf("%s%c", prefix, 'a'+i), exported[i])
		}
		file := h.exportSheet(prefix)
		deleted := []string{"metadata", "name", "max_per_reservation", "sale_ends_at"}
		deleted = slices.DeleteFunc(deleted, func(string) bool { return random.IntN(3) > 0 })
		for i := range skus {
			current[i], edited[i] = change(exported[i], 40), change(exported[i], 30)
			h.putFields(*file.cell(i+1, "sku"), current[i])
			for _, f := range mergedFields {
				isInMetadata := !slices.Contains(file[0], f.heading)
				switch value := edited[i][f.heading]; {
				case slices.Contains(deleted, f.heading), isInMetadata && slices.Contains(deleted, "metadata"):
					edited[i][f.heading] = exported[i][f.heading]
				case isInMetadata:
				case value == f.values[0] && random.IntN(2) == 0:
					*file.cell(i+1, f.heading) = ""
				default:
					*file.cell(i+1, f.heading) = value
				}
			}
			*file.cell(i+1, "metadata") = fieldValues{"name": exported[i]["name"], "color": edited[i]["color"], "size": edited[i]["size"]}.metadata()
		}
		send, query, overrides := h.importRows, "existing=policy", round%4 >= 2
		if round%2 == 1 {
			send = h.importAsBatch
		}
		if overrides {
			query += "&allow=" + api.ObjectionChangedSinceExport
		}
		results := send(query, file.without(deleted...).String())
		after := h.exportSheet(prefix)
		for i, result := range results {
			outcomes[result.Outcome]++
			want, conflicts := mergeFields(exported[i], current[i], edited[i])
			wantOutcome := api.ImportChanged
			if maps.Equal(want, current[i]) {
				wantOutcome = api.ImportSame
			} else if conflicts != nil && !overrides {
				want, wantOutcome = current[i], api.ImportRefused
			}
			story := fmt.Sprintf("%s was exported as %q, changed to %q and edited to %q without %q", result.SKU, exported[i], current[i], edited[i], deleted)
			if result.Outcome != wantOutcome {
				t.Fatalf("%s: the outcome is %s with the rules %s (%+v), want %s", story, result.Outcome, result.Rules, result.Problem, wantOutcome)
			}
			for _, f := range mergedFields {
				if slices.Contains(after[0], f.heading) && *after.cell(i+1, f.heading) != want[f.heading] {
					t.Errorf("%s: %s is %q, want %q", story, f.heading, *after.cell(i+1, f.heading), want[f.heading])
				}
				if p := result.Problem; p != nil && strings.Contains(p.Detail, policy.QuotedLabel(f.heading)+" was ") != slices.Contains(conflicts, f.heading) {
					t.Errorf("%s: the objection is %q, want it to name exactly %q", story, p.Detail, conflicts)
				}
			}
			if got := *after.cell(i+1, "metadata"); got != want.metadata() {
				t.Errorf("%s: the metadata is %s, want %s", story, got, want.metadata())
			}
		}
	}
	if len(outcomes) != 3 {
		t.Errorf("the outcomes are %v, want changed, unchanged and rejected rows", outcomes)
	}
}

// mergeFields returns the current values with the edits, and the fields that both sides have changed to different values.
func mergeFields(exported, current, edited fieldValues) (merged fieldValues, conflicts []string) {
	merged = maps.Clone(current)
	for field, value := range edited {
		if value == exported[field] {
			continue
		}
		merged[field] = value
		if current[field] != exported[field] && current[field] != value {
			conflicts = append(conflicts, field)
		}
	}
	return merged, conflicts
}

func TestConflictNamesItsValues(t *testing.T) {
	h := newHarness(t)
	file := h.exportSheet("mug").with("max_per_buyer", "5", "name", "Cup", "low_at", "3")
	h.do("PATCH", "/v1/skus/mug", `{"max_per_buyer":2,"metadata":{"name":"Jug"}}`).wantStatus(http.StatusOK)
	const want = `SKU mug has changed since the export: “Max per buyer” was 0, is now 2, and is 5 in the file; ` +
		`name was empty, is now "Jug", and is "Cup" in the file.`
	if p := h.importRows("existing=policy", file.String())[0].Problem; p == nil || !strings.HasPrefix(p.Detail, want) {
		t.Errorf("the problem is %+v, want %q", p, want)
	}

	const override = "existing=policy&allow=changed-since-export"
	plan := h.importFile(override+"&dry_run=1", file.String()).Plan
	h.do("PATCH", "/v1/skus/mug", `{"low_at":9}`).wantStatus(http.StatusOK) // The preview did not show this conflict.
	h.do("POST", "/v1/skus/import?"+override+"&plan="+plan, file.String()).wantStatus(http.StatusPreconditionFailed)
}

func TestUnusualEditsOfExport(t *testing.T) {
	inBothWays(t, func(t *testing.T, h *harness, send func(query, file string) string) {
		start := api.Time(h.shards.LogTime).Time().Add(time.Hour).Format(time.RFC3339)
		h.do("PATCH", "/v1/skus/mug", `{"draw_seconds":60,"sale_starts_at":"`+start+`","metadata":{"name":"Mug","size":"L"}}`).wantStatus(http.StatusOK)
		h.do("PUT", "/v1/skus/cup", `{"on_hand":3}`).wantStatus(http.StatusCreated)
		export := h.exportSheet("mug")
		old := export.without("exported_policy")
		const update, preview = "existing=policy", "existing=policy&dry_run=1"
		for _, c := range []struct {
			name, query string
			file        sheet
			want        string
		}{
			{"an emptied draw", update, export.with("draw_seconds", ""), "emptied-start"},
			{"an emptied start", update, export.with("sale_starts_at", "", "draw_seconds", "0"), "emptied-start"},
			{"an allowed emptied start", preview + "&allow=emptied-start", export.with("sale_starts_at", "", "draw_seconds", ""), "changed"},
			{"a draw of 0", preview, export.with("draw_seconds", "0"), "changed"},
			{"deleted columns", update, export.without("sale_starts_at", "draw_seconds", "metadata"), "same"},
			{"a name that only the metadata has lost", update, export.with("metadata", `{"size":"L"}`), "same"},
			{"a name in the metadata", preview, export.with("metadata", `{"name":"Jug","size":"L"}`), "changed"},
			{"metadata that is no object", update, export.with("metadata", "red"), "invalid-request"},
			{"a damaged cell", update, export.with("exported_policy", `{"sku":`), "invalid-request"},
			{"a partial sort", update, export.with("sku", "cup"), "invalid-request"},
			{"a partial sort in a count", countNow, export.with("sku", "cup", "on_hand", "4"), "invalid-request"},
			{"a copied row", update, export.with("sku", "jug", "name", "Jug"), "created"},
			{"a repeated copy", update, export.with("sku", "jug", "name", "Jug"), "same"},
			{"new components", preview, export.with("components", `[{"sku":"cup","quantity":1}]`), "sku-has-components"},
			{"two names", update + "&rows=add", append(export.without(), export.with("name", "Cup")[1]), "invalid-request"},
			{"an unedited old export", update, old, "same"},
			{"an emptied cell in an old export", update, old.with("draw_seconds", ""), "same"},
			{"a policy in an old export", update, old.with("low_at", "2"), "invalid-request"},
			{"all cells of an old export", update + "&columns=exported_policy=", old.with("low_at", "2"), "changed"},
			{"a count in an old export", countNow, old.with("on_hand", "7"), "changed"},
			{"a new SKU in an old export", update, old.with("sku", "pot"), "created"},
			{"all cells of an export", update + "&columns=exported_policy=", export, "changed"},
		} {
			if got := send(c.query, c.file.String()); got != c.want {
				t.Errorf("%s: the outcome is %q, want %q", c.name, got, c.want)
			}
		}
		if got := *h.exportSheet("jug").cell(1, "metadata"); got != `{"name":"Jug","size":"L"}` {
			t.Errorf("the copied row has the metadata %s, want its own name and the copied size", got)
		}
	})
}

func TestExportDoesNotRestoreDeletedSKU(t *testing.T) {
	inBothWays(t, func(t *testing.T, h *harness, send func(query, file string) string) {
		h.do("PUT", "/v1/skus/cup", `{"on_hand":0}`).wantStatus(http.StatusCreated)
		file := h.exportSheet("cup").String()
		h.do("POST", "/v1/skus/cup/pause", "").wantStatus(http.StatusOK)
		h.do("DELETE", "/v1/skus/cup", "").wantStatus(http.StatusNoContent)
		for _, c := range [][2]string{
			{"existing=policy", "changed-since-export"},
			{"existing=policy&allow=changed-since-export&dry_run=1", "created"},
			{"", "created"},
		} {
			if got := send(c[0], file); got != c[1] {
				t.Errorf("with %q, the outcome is %q, want %q", c[0], got, c[1])
			}
		}
	})
}

func TestPreviewShowsChangedMembersOfMetadata(t *testing.T) {
	h := newHarness(t)
	h.do("PATCH", "/v1/skus/mug", `{"metadata":{"name":"Mug","size":"L","box":{"h":1,"w":2}}}`).wantStatus(http.StatusOK)
	export := h.exportSheet("mug")
	for want, file := range map[api.MergePatch]sheet{
		`{"metadata":{"box":null,"size":null}}`: export.with("metadata", ""),
		`{"metadata":{"name":null}}`:            export.with("name", ""),
		`{"metadata":{"box":{"w":null}}}`:       export.with("metadata", `{"name":"Mug","size":"L","box":{"h":1}}`),
	} {
		if got := h.importRows("existing=policy&dry_run=1", file.String())[0].Rules; got != want {
			t.Errorf("the rules are %s, want %s", got, want)
		}
	}
}

func TestRowUsesSimilarSKU(t *testing.T) {
	const query = countNow + "&similar=existing"
	setUp := func(h *harness) {
		for _, sku := range []string{"0417", "00417"} {
			h.do("PUT", "/v1/skus/"+sku, `{"on_hand":1}`).wantStatus(http.StatusCreated)
		}
	}
	checkImportSteps(t, setUp, []importStep{
		{"no parameter", countNow, "sku,on_hand\nMUG,7\n", "similar-sku", 10},
		{"one match", query, "sku,on_hand\nMUG,7\n", "changed", 7},
		{"two matches", query, "sku,on_hand\n417,7\n", "similar-sku", 7},
		{"a delivery", "delivery=1&happened_at=now&similar=existing", "sku,qty\nMug,2\n", "changed", 9},
	})
	h := newHarness(t)
	want := []api.HintOption{{Name: "similar", Value: "existing"}, {Name: "allow", Value: "similar-sku"}}
	if got := h.importFile("", "sku,on_hand\nMUG,7\n").Reasons[0].Hint.Options; !slices.Equal(got, want) {
		t.Errorf("the hint is %v, want %v", got, want)
	}
	if got := outcomesOf(h.importRows("similar=existing&existing=count&booked=now", "sku,on_hand\nMUG,7\nMug,8\n")); got != "similar-sku similar-sku" {
		t.Errorf("two spellings of one SKU have the outcomes %q, want two objections", got)
	}
}

func TestCountAsksForItsColumn(t *testing.T) {
	h := newHarness(t)
	const query = "existing=count&booked=now&dry_run=1&columns=sku=Index"
	for _, heading := range []string{"Quantity", "Qty", "Stock", "Count", "Physical count"} {
		file := "Index," + heading + "\nmug,7\n"
		s := h.importFile(query, file)
		questions := slices.DeleteFunc(s.Reading.Parts, func(p api.ImportPart) bool { return !p.Doubtful })
		if s.Refused != 1 || len(questions) != 1 || len(questions[0].Options) != 1 {
			t.Fatalf("%s: the count has %d rejections and asks %+v, want 1 rejection and a question with one answer", heading, s.Refused, questions)
		}
		answer := questions[0].Options[0].Value
		if got := s.Reasons[0].Hint.Options[0].Value; got != "sku=Index,"+answer {
			t.Errorf("%s: the hint is %q, want the earlier mapping and %q", heading, got, answer)
		}
		s = h.importFile(query+","+strings.ReplaceAll(answer, " ", "+"), file)
		if s.Changed != 1 || slices.ContainsFunc(s.Reading.Parts, func(p api.ImportPart) bool { return p.Doubtful }) {
			t.Errorf("%s: the answer led to %+v, want one change and no question", heading, s)
		}
	}
}
