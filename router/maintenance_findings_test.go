package router

import (
	"errors"
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"stockade/router/api"
	"stockade/router/diagnose"
	"stockade/shard/shardrpc"
)

func (c *settledCluster) fillDisk(id shardrpc.NodeID) {
	c.node(id).DiskTotalBytes = 1 << 30
	c.node(id).DiskFreeBytes = 4096
}

// exitWith lets node c exit with a fault that node a has heard of.
func (c *settledCluster) exitWith(fault shardrpc.Fault) {
	c.node("a").PeerFaults = map[shardrpc.NodeID]*shardrpc.Fault{"c": &fault}
	c.statuses[2] = shardrpc.MemberStatus{Node: "c", Err: errors.New("refused")}
}

// severeFindings has a row for each place at which package diagnose marks a finding as severe.
var severeFindings = []struct {
	function string // The function of package diagnose.
	text     string // A part of the finding.
	cause    func(c *settledCluster)
	blocks   bool
}{
	{"diskSpaceFindings", "disk of node c is full", func(c *settledCluster) { c.fillDisk("c") }, true},
	{"diskSpaceFindings", "exited because its disk is full", func(c *settledCluster) { c.exitWith(shardrpc.Fault{IsDiskFull: true}) }, true},
	{"nodeFindings", "exited to avoid", func(c *settledCluster) { c.exitWith(shardrpc.Fault{IsStorageFault: true}) }, true},
	{"nodeFindings", "exited to avoid", func(c *settledCluster) { c.exitWith(shardrpc.Fault{}) }, true},
	{"missingFilesFindings", "has lost data files", func(c *settledCluster) { c.node("c").LostFiles = "journal" }, true},
	{"returnedFilesFindings", "needs a restart", func(c *settledCluster) {
		c.node("c").LostFiles = "journal"
		c.node("c").LostFilesAreBack = true
	}, true},
	{"newCannotConnectFinding", "cannot open connections", func(c *settledCluster) { c.node("c").UndialablePeers = []shardrpc.NodeID{"a"} }, true},
	{"slowDiskFindings", "an fsync takes", func(c *settledCluster) {
		c.node("a").SlowDisk = true
		c.node("a").FsyncLatency = shardrpc.Nanos(time.Second)
	}, true},
	{"outageFinding", "leader", func(c *settledCluster) {
		for _, id := range []shardrpc.NodeID{"a", "b", "c"} {
			c.replica(id, 0).Leader = ""
			c.replica(id, 0).IsReadyLeader = false
		}
	}, true},
	{"restoreFindings", "a restore is in progress", func(c *settledCluster) {
		c.replica("a", 0).Restoring = true
		c.replica("a", 0).IsReadyLeader = false // The leader of a closed shard is never ready.
	}, true},

	// The remedy for each of the following findings stops a node, so the check must pass.
	{"fullMemoryFinding", "memory limit", func(c *settledCluster) { c.node("c").MemoryBudgetFraction = 1 }, false},
	{"divergenceFindings", "different states", func(c *settledCluster) { c.replica("c", 0).StateHash++ }, false},
}

// TestWhichSevereFindingsBlockMaintenance gives doctor and the maintenance check the same status.
func TestWhichSevereFindingsBlockMaintenance(t *testing.T) {
	for _, row := range severeFindings {
		c := newSettledCluster()
		row.cause(c)
		status := c.mergedStatus()
		findings := diagnose.Findings(&status)
		if !slices.ContainsFunc(findings, func(f api.Trouble) bool { return f.Severe && strings.Contains(f.What, row.text) }) {
			t.Errorf("%s: the findings are %+v, want a severe one with %q", row.function, findings, row.text)
		}
		if obstacles := maintenanceObstacles(c.config, c.statuses, &status); (len(obstacles) > 0) != row.blocks {
			t.Errorf("%s (%s): the obstacles are %q, want maintenance to be blocked: %t", row.function, row.text, obstacles, row.blocks)
		}
	}
}

func TestEverySevereFindingHasADecision(t *testing.T) {
	listed := make(map[string]int)
	for _, row := range severeFindings {
		listed[row.function]++
	}
	if found := countSevereMarks(t); !maps.Equal(found, listed) {
		t.Errorf("package diagnose has severe findings in %v, but severeFindings lists %v: decide whether each blocks maintenance", found, listed)
	}
}

// countSevereMarks returns how often each function of package diagnose sets the field Severe.
func countSevereMarks(t *testing.T) map[string]int {
	counts := make(map[string]int)
	paths, _ := filepath.Glob("diagnose/*.go") // The pattern is valid.
	for _, path := range paths {
		if strings.HasSuffix(path, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		function := ""
		for node := range ast.Preorder(file) {
			var field, value ast.Expr
			switch node := node.(type) {
			case *ast.FuncDecl:
				function = node.Name.Name
			case *ast.KeyValueExpr:
				field, value = node.Key, node.Value
			case *ast.AssignStmt:
				field, value = node.Lhs[0], node.Rhs[0]
			}
			if isSevereField(field) && !isSevereField(value) { // A copy of the field is not another finding.
				counts[function]++
			}
		}
	}
	return counts
}

func isSevereField(expression ast.Expr) bool {
	if selector, ok := expression.(*ast.SelectorExpr); ok {
		expression = selector.Sel
	}
	name, ok := expression.(*ast.Ident)
	return ok && name.Name == "Severe"
}
