package repository

import (
	"go/ast"
	"go/types"
	"strings"
	"testing"
)

// TestErrorsOfRowsHaveACause checks the field errors that an import can report. Its summary groups errors by their cause, and
// would otherwise list each quoted value as a separate reason.
func TestErrorsOfRowsHaveACause(t *testing.T) {
	s := readSources(t)
	for _, pattern := range []string{"router/imports/*.go", "router/stockfile/*.go", "router/plan/*.go", "router/api/sku.go"} {
		for _, d := range s.declarations(pattern) {
			for node := range ast.Preorder(d.node) {
				if detail := fieldErrorDetail(node); detail != nil && quotesValue(detail) && !strings.Contains(d.text, "Cause") {
					t.Errorf("%s in %s quotes a value in a field error: use api.FieldAtf, or set the error's Cause", d.name, pattern)
				}
			}
		}
	}
}

// fieldErrorDetail returns the detail of the field error that a node creates with api.FieldAt, or nil.
func fieldErrorDetail(node ast.Node) ast.Expr {
	if call, isCall := node.(*ast.CallExpr); isCall && strings.HasSuffix(types.ExprString(call.Fun), "FieldAt") {
		return call.Args[1]
	}
	return nil
}

// quotesValue reports whether an expression calls a function or reads a field.
func quotesValue(detail ast.Expr) bool {
	for node := range ast.Preorder(detail) {
		switch node.(type) {
		case *ast.CallExpr, *ast.SelectorExpr:
			return true
		}
	}
	return false
}
