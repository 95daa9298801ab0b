package raftfsm

import (
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"stockade/raftfsm/outcome"
)

func TestClassify(t *testing.T) {
	disk := errors.New("write: no space left on device")
	for _, test := range []struct {
		err  error
		want outcome.Outcome
		why  outcome.Reason
	}{
		{nil, outcome.Applied, outcome.None},

		{raft.ErrEnqueueTimeout, outcome.NotApplied, outcome.Overloaded},
		{raft.ErrNotLeader, outcome.NotApplied, outcome.NotLeader},
		{raft.ErrLeadershipTransferInProgress, outcome.NotApplied, outcome.NotLeader},

		{raft.ErrLeadershipLost, outcome.Unknown, outcome.LeadershipLost},
		{raft.ErrAbortedByRestore, outcome.Unknown, outcome.LeadershipLost},
		{raft.ErrRaftShutdown, outcome.Unknown, outcome.Stopping},
		{raft.ErrLogNotFound, outcome.Unknown, outcome.StoreError},
		{errNoResult, outcome.Unknown, outcome.Stopping},
		{disk, outcome.Unknown, outcome.StoreError},
		// An error that only wraps a Raft error comes from the log store.
		{fmt.Errorf("append: %w", raft.ErrNotLeader), outcome.Unknown, outcome.StoreError},
		{fmt.Errorf("append: %w", raft.ErrEnqueueTimeout), outcome.Unknown, outcome.StoreError},
	} {
		if got := classifyRaftError(test.err); got.Outcome != test.want || got.Reason != test.why {
			t.Errorf("classify(%v) = %v %v, want %v %v", test.err, got.Outcome, got.Reason, test.want, test.why)
		}
	}
}

// TestClassifyCallsFewErrorsNotApplied checks that only errors that Raft returns before it appends an entry are
// NotApplied. Add an error to this list only with evidence from Raft's source.
func TestClassifyCallsFewErrorsNotApplied(t *testing.T) {
	safe := map[error]bool{
		raft.ErrEnqueueTimeout:               true,
		raft.ErrNotLeader:                    true,
		raft.ErrLeadershipTransferInProgress: true,
		errRestoring:                         true,
	}
	for _, a := range raftErrorOutcomes {
		if a.outcome == outcome.NotApplied && !safe[a.err] {
			t.Errorf("%v is classified as NotApplied, but is not known to be safe", a.err)
		}
		if a.outcome == outcome.Applied && a.err != nil {
			t.Errorf("the error %v is classified as Applied", a.err)
		}
	}
}

// TestClassifyKnowsEveryErrorOfRaft requires a row in raftErrorOutcomes for every exported Raft error, so that a Raft
// upgrade cannot add one unnoticed.
func TestClassifyKnowsEveryErrorOfRaft(t *testing.T) {
	known := map[string]bool{}
	for _, name := range collectErrorNames(t, ".", "outcome.go", classifiedErrors) {
		known[name] = true
	}
	declared := collectErrorNames(t, moduleDir(t, "github.com/hashicorp/raft"), "*.go", declaredErrors)
	if len(declared) < 10 {
		t.Fatalf("found only %d errors in Raft's source: %v", len(declared), declared)
	}
	for _, name := range declared {
		if !known[name] {
			t.Errorf("raft.%s has no row in raftErrorOutcomes", name)
		}
	}
}

func moduleDir(t *testing.T, module string) string {
	t.Helper()
	out, err := exec.Command("go", "list", "-m", "-f", "{{.Dir}}", module).Output()
	if err != nil {
		t.Fatalf("go list: %v", err)
	}
	return strings.TrimSpace(string(out))
}

// collectErrorNames parses the matching non-test files in dir, and returns the names that collect finds in them.
func collectErrorNames(t *testing.T, dir, pattern string, collect func(*ast.File) []string) (names []string) {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(dir, pattern))
	if err != nil || len(files) == 0 {
		t.Fatalf("no source in %s: %v", dir, err)
	}
	for _, name := range files {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		names = append(names, collect(file)...)
	}
	return names
}

// declaredErrors returns the package-level variables whose names start with Err.
func declaredErrors(file *ast.File) (names []string) {
	for _, d := range file.Decls {
		g, ok := d.(*ast.GenDecl)
		if !ok || g.Tok != token.VAR {
			continue
		}
		for _, spec := range g.Specs {
			for _, id := range spec.(*ast.ValueSpec).Names {
				if strings.HasPrefix(id.Name, "Err") {
					names = append(names, id.Name)
				}
			}
		}
	}
	return names
}

// classifiedErrors returns the names of the Raft errors in the variable raftErrorOutcomes.
func classifiedErrors(file *ast.File) (names []string) {
	ast.Inspect(file, func(n ast.Node) bool {
		if spec, ok := n.(*ast.ValueSpec); ok {
			return spec.Names[0].Name == "raftErrorOutcomes"
		}
		sel, ok := n.(*ast.SelectorExpr)
		if !ok {
			return true
		}
		if pkg, ok := sel.X.(*ast.Ident); ok && pkg.Name == "raft" && strings.HasPrefix(sel.Sel.Name, "Err") {
			names = append(names, sel.Sel.Name)
		}
		return true
	})
	return names
}
