package console

import (
	"io/fs"
	"regexp"
	"slices"
	"testing"

	"stockade/router/api"
	"stockade/router/problems"
)

var (
	quotedWord = regexp.MustCompile(`'([a-z-]+)'`)
	// possibleCodes matches every hyphenated string, so that a code is found however a script uses it. A code of one
	// word is found in a comparison or a list of codes.
	possibleCodes = regexp.MustCompile(`'[a-z]+(-[a-z]+)+'|\bcode [!=]== '\w+'|\bcodes: \[.*?\]`)
	// notCodes matches the hyphenated strings that have another purpose.
	notCodes = regexp.MustCompile(`^(aria-.*|as-.*|audit-log|data-label|data-sku|datetime-local|euc-kr|no-store|not-bundles|own-stock|pre-order|sign-in|token-refused)$`)
)

// otherCodes are sent by the server, but not as errors.
var otherCodes = []string{
	"ok", "client-gone", // The sales history counts requests under these outcomes.
	api.ImportWarningPossibleDeduction, api.ImportWarningPossiblyNotForSale, api.ImportWarningPossiblyNotStock,
	api.ImportWarningPossiblyUntracked, api.ImportWarningStillTracked, api.ImportWarningAdmitsWaitingBuyers,
	api.ImportWarningShortfall, api.ImportWarningIncludedInCount,
	api.ImportWarningLimitGroupDiverges, api.ImportWarningOldWaitlist,
	api.ImportWarningWaitlistServedFirst,
}

func TestScriptsUseOnlyExistingCodes(t *testing.T) {
	scripts, err := fs.Glob(Assets(), "*.js")
	if err != nil {
		t.Fatal(err)
	}
	var checked []string
	for _, name := range scripts {
		script, err := fs.ReadFile(Assets(), name)
		if err != nil {
			t.Fatal(err)
		}
		for _, code := range findCodes(string(script)) {
			if _, isError := problems.Explain(code); !isError && !slices.Contains(otherCodes, code) {
				t.Errorf("%s uses %q, want a code that the server sends; if it is not a code, add it to notCodes", name, code)
			}
			checked = append(checked, code)
		}
	}
	for _, code := range []string{"outcome-unknown", "forbidden", "overloaded"} {
		if !slices.Contains(checked, code) {
			t.Errorf("found the codes %v, want %s among them", checked, code)
		}
	}
}

func findCodes(script string) (codes []string) {
	for _, expression := range possibleCodes.FindAllString(script, -1) {
		for _, match := range quotedWord.FindAllStringSubmatch(expression, -1) {
			if !notCodes.MatchString(match[1]) {
				codes = append(codes, match[1])
			}
		}
	}
	return codes
}
