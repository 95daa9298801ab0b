package main

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"stockade/internal/clientnames"
)

const clientDir = "../../../router/client/"

// TestReferenceNamesEveryClientMethod compares the methods that the reference names with those that the clients have.
func TestReferenceNamesEveryClientMethod(t *testing.T) {
	s := loadSpec(t)
	var named clientnames.Methods
	for _, op := range s.operations(s.Paths) {
		methods := clientnames.MethodsOf(op.path, op.OperationID)
		named.Go = append(named.Go, methods.Go...)
		named.Python = append(named.Python, methods.Python...)
		named.TypeScriptAndPHP = append(named.TypeScriptAndPHP, methods.TypeScriptAndPHP...)
	}
	for _, c := range []struct {
		language       string
		named, defined []string
	}{
		{"Go", named.Go, goClientMethods(t)},
		{"Python", named.Python, definedMethods(t, "python/stockade/api.py", `(?m)^    def ([a-z]\w*)\(`)},
		{"PHP", named.TypeScriptAndPHP, definedMethods(t, "php/src/Stockade.php", `public function ([a-z]\w*)\(`)},
		{"TypeScript", named.TypeScriptAndPHP, definedMethods(t, "typescript/stockade.d.cts", `(?m)^  (\w+)\(request`)},
	} {
		slices.Sort(c.named)
		slices.Sort(c.defined)
		if !slices.Equal(c.named, slices.Compact(c.defined)) {
			t.Errorf("the reference names these methods of the %s client:\n%v\nwant:\n%v", c.language, c.named, c.defined)
		}
	}
	if page := readPages(t, referenceDir)["waiting-room.md"]; !strings.Contains(page, "`createPurchaseToken`") {
		t.Error("waiting-room.md does not name the method createPurchaseToken")
	}
}

// goClientMethods returns the methods that send a request, which are those with a context.
func goClientMethods(t *testing.T) []string {
	t.Helper()
	files, _ := filepath.Glob(clientDir + "*.go") // The pattern is valid.
	method := regexp.MustCompile(`(?m)^func \(\w+ \*?(Client|Stock)\) ([A-Z]\w*)\(\s*\w+ context\.Context`)
	var names []string
	for _, file := range files {
		for _, match := range method.FindAllStringSubmatch(readText(t, file), -1) {
			names = append(names, match[1]+"."+match[2])
		}
	}
	return names
}

func definedMethods(t *testing.T, file, pattern string) []string {
	t.Helper()
	var names []string
	for _, match := range regexp.MustCompile(pattern).FindAllStringSubmatch(readText(t, clientDir+file), -1) {
		names = append(names, match[1])
	}
	return names
}
