package allocator_test

// These tests enforce that the state machine is deterministic. They restrict its imports, and forbid language
// constructs that could make replicas differ or that depend on the scheduler.

import (
	"fmt"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
)

// allowedImports lists the packages that the state machine may import. None of them provides a clock, randomness,
// operating system access or goroutines. The package "maps" is excluded because its iterators have no order, and
// "hash/maphash" because its seed differs between processes. The package "unsafe" is allowed only for
// container.UnsafeString, without which each command would allocate memory for its texts.
var allowedImports = map[string]bool{
	"bufio": true, "bytes": true, "cmp": true, "encoding/binary": true, "errors": true, "fmt": true,
	"hash": true, "hash/crc32": true, "hash/crc64": true, "hash/fnv": true, "io": true, "iter": true,
	"math": true, "math/bits": true, "slices": true, "sort": true, "strconv": true, "strings": true,
	"unicode": true, "unicode/utf8": true, "unsafe": true, "github.com/dchest/siphash": true,
}

const rootPackage = "stockade/allocator"

// forEachPackage runs a subtest on the non-test files of this package and of each package below it.
func forEachPackage(t *testing.T, test func(t *testing.T, fset *token.FileSet, files []*ast.File)) {
	paths := strings.Fields(goList(t, "./..."))
	if len(paths) < 2 {
		t.Fatalf("go list found only %v, want this package and its subpackages", paths)
	}
	for _, path := range paths {
		t.Run(path, func(t *testing.T) {
			fset, files := parseSources(t, "."+strings.TrimPrefix(path, rootPackage))
			test(t, fset, files)
		})
	}
}

func goList(t *testing.T, args ...string) string {
	t.Helper()
	out, err := exec.Command("go", append([]string{"list"}, args...)...).Output()
	if err != nil {
		t.Fatal(err)
	}
	return strings.TrimSpace(string(out))
}

func parseSources(t *testing.T, dir string) (*token.FileSet, []*ast.File) {
	t.Helper()
	names, err := filepath.Glob(filepath.Join(dir, "*.go"))
	if err != nil {
		t.Fatal(err)
	}
	fset := token.NewFileSet()
	var files []*ast.File
	for _, name := range names {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		f, err := parser.ParseFile(fset, name, text, parser.ParseComments)
		if err != nil {
			t.Fatal(err)
		}
		files = append(files, f)
	}
	if len(files) == 0 {
		t.Fatalf("no source files found in %s", dir)
	}
	return fset, files
}

func TestImportsArePure(t *testing.T) { forEachPackage(t, checkImports) }

func checkImports(t *testing.T, fset *token.FileSet, files []*ast.File) {
	for _, f := range files {
		for _, imp := range f.Imports {
			if path, err := strconv.Unquote(imp.Path.Value); err != nil || !allowedImports[path] && path != rootPackage && !strings.HasPrefix(path, rootPackage+"/") {
				t.Errorf("%v imports %s, which is not in allowedImports", fset.Position(imp.Pos()), imp.Path.Value)
			}
			if imp.Name != nil {
				t.Errorf("%v imports %s under another name, want a plain import", fset.Position(imp.Pos()), imp.Path.Value)
			}
		}
	}
}

func TestNoNondeterministicConstructs(t *testing.T) {
	exportFiles := map[string]string{}
	for line := range strings.Lines(goList(t, "-export", "-deps", "-f", "{{.ImportPath}} {{.Export}}", "./...")) {
		path, file, _ := strings.Cut(strings.TrimSpace(line), " ")
		exportFiles[path] = file
	}
	compiled := func(path string) (io.ReadCloser, error) { return os.Open(exportFiles[path]) }
	forEachPackage(t, func(t *testing.T, fset *token.FileSet, files []*ast.File) {
		checkConstructs(t, fset, files, compiled)
	})
}

func checkConstructs(t *testing.T, fset *token.FileSet, files []*ast.File, compiled importer.Lookup) {
	info := &types.Info{Types: map[ast.Expr]types.TypeAndValue{}}
	conf := types.Config{Importer: importer.ForCompiler(fset, "gc", compiled)}
	if _, err := conf.Check(files[0].Name.Name, fset, files, info); err != nil {
		t.Fatal(err)
	}
	for _, f := range files {
		ast.Inspect(f, func(n ast.Node) bool {
			if n == nil {
				return true
			}
			if reason := forbiddenReason(n, info); reason != "" {
				t.Errorf("%v: forbidden construct: %s", fset.Position(n.Pos()), reason)
			}
			return true
		})
	}
}

// forbiddenReason returns why a syntax node is forbidden in the state machine, or an empty string if it is allowed.
func forbiddenReason(n ast.Node, info *types.Info) string {
	switch n := n.(type) {
	case *ast.RangeStmt:
		if under, ok := info.TypeOf(n.X).Underlying().(*types.Map); ok {
			return fmt.Sprintf("a range over %v has no order", under)
		}
	case *ast.GoStmt:
		return "a goroutine in the state machine"
	case *ast.SelectStmt:
		return "a select in the state machine"
	case *ast.ChanType:
		return "a channel in the state machine"
	case *ast.Comment:
		if strings.HasPrefix(n.Text, "//go:linkname") {
			return "go:linkname bypasses the list of allowed imports"
		}
	case *ast.FuncDecl:
		if n.Name.Name == "init" && n.Recv == nil {
			return "an init function depends on the order of initialization"
		}
	}
	return ""
}
