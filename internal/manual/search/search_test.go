package search

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"stockade/internal/manual"
)

// namesOnPage returns the first group of each match of a pattern on a page of the manual.
func namesOnPage(t *testing.T, page, pattern string) []string {
	t.Helper()
	markdown, err := manual.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	var names []string
	for _, match := range regexp.MustCompile(pattern).FindAllSubmatch(markdown, -1) {
		names = append(names, string(match[1]))
	}
	if len(names) < 20 {
		t.Fatalf("%s has %d matches of %s, want at least 20", page, len(names), pattern)
	}
	return names
}

// expectAmongFirst checks that one of the first results of a query is the wanted one.
func expectAmongFirst(t *testing.T, count int, query string, isWanted func(Result) bool) {
	t.Helper()
	results := Find(query)
	results = results[:min(count, len(results))]
	if !slices.ContainsFunc(results, isWanted) {
		var found []string
		for _, r := range results {
			found = append(found, r.Page+"#"+r.Anchor)
		}
		t.Errorf("the first results for %q are %v, which lack the wanted section", query, found)
	}
}

func TestEveryErrorCodeFindsItsSection(t *testing.T) {
	for _, code := range namesOnPage(t, "errors.md", "(?m)^### `([a-z-]+)`$") {
		expectAmongFirst(t, 1, code, func(r Result) bool { return r.Page == "errors.md" && r.Anchor == code })
	}
}

func TestEveryFlagFindsItsRow(t *testing.T) {
	for _, flag := range namesOnPage(t, "configuration.md", "(?m)^\\| `(--[a-z-]+)[^|]*\\| `STOCKADE_") {
		expectAmongFirst(t, 2, flag, func(r Result) bool { return r.Page == "configuration.md" && strings.HasPrefix(r.Passage, flag+" ") })
	}
}

func TestEveryAlertFindsItsRunbook(t *testing.T) {
	for _, alert := range namesOnPage(t, "operations/monitoring.md", `runbooks/(\w+)\.md`) {
		expectAmongFirst(t, 1, alert, func(r Result) bool { return r.Page == "runbooks/"+alert+".md" })
	}
}

func TestEverydayPhrases(t *testing.T) {
	for query, page := range map[string]string{
		"How do I restore a backup?":      "operations/restore.md",
		"rolling restart":                 "guides/operate.md",
		"my reserve request timed out":    "guides/checkout.md",
		"renew certificates":              "operations/security.md",
		"erasing a customer's data":       "operations/data-retention.md",
		"import a spreadsheet":            "staff/imports.md",
		"sell from more than 1 warehouse": "selling/locations.md",
		"multiple items in a cart":        "selling/carts.md",
		"limit the uses of a coupon":      "selling/quotas.md",
		"who changed stock":               "staff/console.md",
		"raffle pick winners":             "staff/console.md",
		"delete SKU":                      "staff/console.md",
		"kuberne":                         "operations/kubernetes.md",
	} {
		expectAmongFirst(t, 3, query, func(r Result) bool { return r.Page == page })
	}
}

func TestEverydayWordsFindHowToReserve(t *testing.T) {
	expectAmongFirst(t, 1, "hold item while customer pays", func(r Result) bool {
		return r.Page == "guides/checkout.md" && r.Anchor == "reserve-units-and-confirm-after-payment"
	})
}

func TestNameOfAnOperationFindsItsRoute(t *testing.T) {
	expectAmongFirst(t, 3, "cancel reservation", func(r Result) bool { return r.Anchor == "post-v1reservationsidcancel" })
}

func TestEverySynonymFindsItsWords(t *testing.T) {
	for everyday, words := range synonyms {
		for word := range strings.FieldsSeq(words) {
			x := newIndex(map[string][]byte{"a.md": []byte("# Mugs\n\n" + word + "\n")})
			if results := x.find(everyday); len(results) != 1 {
				t.Errorf("%q finds %v, want the section that has %q", everyday, results, word)
			}
			if manualIndex().postings[termsOfToken(word)[0]] == nil {
				t.Errorf("the manual does not have %q, the synonym of %q", word, everyday)
			}
		}
	}
}

func TestResultHasTheMatchingPassage(t *testing.T) {
	x := newIndex(map[string][]byte{"a.md": []byte("# Mugs\n\nAbout mugs.\n\n## Sizes\n\nFirst.\n\n- Large `mug_size` values\n  are *rejected*.\n\n## Sizes\n\nLast.\n")})
	results := x.find("rejecting")
	if len(results) != 1 {
		t.Fatalf("the search returned %v, want one result", results)
	}
	r := results[0]
	if r.Title != "Mugs" || r.Anchor != "sizes" || r.Passage != "Large mug_size values are rejected." || !slices.Equal(r.Matches, []string{"rejected"}) {
		t.Errorf("the result is %+v, want the list item in the first section Sizes", r)
	}
	if results := x.find("last"); len(results) != 1 || results[0].Anchor != "sizes-1" {
		t.Errorf("the search returned %v, want the anchor that the repeated heading has on the page", results)
	}
}

func TestDefinitionIgnoresArticlesAndPlurals(t *testing.T) {
	if heading, query := definitionTerm("Delete SKUs"), definitionTerm("delete a SKU"); heading != query {
		t.Errorf("the heading has the term %q and the query %q, want the same", heading, query)
	}
	x := newIndex(map[string][]byte{"a.md": []byte("# Mugs\n\nAbout mugs.\n")})
	if results := x.find("the"); len(results) != 0 {
		t.Errorf("an article finds %v, want nothing", results)
	}
}

func TestPassageHasItsAddresses(t *testing.T) {
	x := newIndex(map[string][]byte{"a.md": []byte("# Mugs\n\nOpen <https://example.com/mugs>.\n")})
	if results := x.find("open"); len(results) != 1 || results[0].Passage != "Open https://example.com/mugs." {
		t.Errorf("the search returned %v, want the whole sentence", results)
	}
}

func FuzzFind(f *testing.F) {
	for _, query := range []string{"", "the", "--", "a_", "\xff", "İ--ǅ_x", "<b>", strings.Repeat("sale ", 1000)} {
		f.Add(query)
	}
	f.Fuzz(func(t *testing.T, query string) {
		for _, r := range Find(query) {
			for _, match := range r.Matches {
				if !strings.Contains(r.Passage, match) {
					t.Errorf("the passage %q lacks its match %q", r.Passage, match)
				}
			}
		}
	})
}

func TestExcerptShowsTheAnswer(t *testing.T) {
	for name, c := range map[string]struct{ page, query, want string }{
		"label below a title": {"# Disk full\n\nSeverity: `critical`\n\n## Meaning\n\nNo space is left.\n", "critical disk", "No space is left."},
		"summary and labels":  {"# POST /mugs\n\n**Create a mug**\n\nPort: admin.\n\nClient methods: `Create`.\n\nAdds one.\n", "create mug", "Adds one."},
		"heading alone":       {"# Mugs\n\n## Sizes\n\nThere are three.\n", "mugs", "There are three."},
		"lead-in":             {"# Ports\n\nAllow these connections:\n\n- TCP to 8400\n", "ports", "Allow these connections: TCP to 8400"},
		"command above text":  {"# Failover\n\n```sh\nmake failover\n```\n\nIt takes a second.\n", "failover", "It takes a second."},
		"matching command":    {"# Failover\n\nIt takes a second.\n\n```sh\nmake kills\n```\n", "failover kills", "make kills"},
		"only a label":        {"# Mugs\n\nClient methods: `putCup`.\n\nAdds one.\n", "putCup", "Client methods: putCup."},
		"warning":             {"# Mugs\n\n**Warning:** They break.\n\nThey are blue.\n", "mugs", "Warning: They break."},
	} {
		results := newIndex(map[string][]byte{"a.md": []byte(c.page)}).find(c.query)
		if len(results) == 0 || results[0].Passage != c.want {
			t.Errorf("%s: the search returned %+v, want the passage %q first", name, results, c.want)
		}
	}
}

func TestNoHeadingFindsOnlyALabel(t *testing.T) {
	label := regexp.MustCompile(`^[A-Z][a-z]+( [a-z]+)?: |^$`) // It also matches the labels that the search does not know.
	x := manualIndex()
	for _, e := range x.entries {
		if e.Summary == "" && e.Heading != e.title {
			continue
		}
		for _, r := range x.find(e.Heading) {
			if r.Page == e.page && r.Anchor == e.Anchor && (label.MatchString(r.Passage) || r.Passage == e.Summary) {
				t.Errorf("the result for %q shows %q, want a passage that explains the heading", e.Heading, r.Passage)
			}
		}
	}
}

func TestPagesForContributorsAreNotSearched(t *testing.T) {
	for _, query := range []string{"Spin model", "mutants", "benchmark results", "transfer between locations"} {
		for _, result := range Find(query) {
			if strings.HasPrefix(result.Page, "tests/") || strings.HasPrefix(result.Page, "bench/") {
				t.Errorf("the search for %q found %s, want only pages for users", query, result.Page)
			}
		}
	}
}
