package main

import (
	"cmp"
	"fmt"
	"path"
	"regexp"
	"slices"

	"stockade/internal/manual"
)

// commonErrorResponseNames names the response components whose errors the index page describes once, by status.
var commonErrorResponseNames = orderedObject[string]{
	{"400", "BadRequest"},
	{"401", "Unauthorized"},
	{"403", "Forbidden"},
	{"404", "NotFound"},
	{"405", "MethodNotAllowed"},
	{"429", "RateLimited"},
	{"500", "InternalError"},
	{"503", "Unavailable"},
	{"504", "UnknownOutcome"},
}

// errorItemPattern matches one list item in the description of an error response.
var errorItemPattern = regexp.MustCompile("(?m)^- `([a-z-]+)`: (.*)$")

// apiError is one way in which a request can fail.
type apiError struct{ status, code, cause string }

func parseErrors(status, description string) []apiError {
	var all []apiError
	for _, match := range errorItemPattern.FindAllStringSubmatch(description, -1) {
		all = append(all, apiError{status, match[1], match[2]})
	}
	return all
}

func (s *spec) commonErrors() []apiError {
	var all []apiError
	for _, common := range commonErrorResponseNames {
		all = append(all, parseErrors(common.name, s.Components.Responses[common.value].Description)...)
	}
	return all
}

// specificErrors returns the errors of an operation, without the common errors.
func (s *spec) specificErrors(op operation) []apiError {
	var all []apiError
	for _, res := range op.Responses {
		shared := s.Components.Responses[path.Base(res.value.Ref)]
		all = append(all, parseErrors(res.name, cmp.Or(res.value.Description, shared.Description))...)
	}
	common := s.commonErrors()
	return slices.DeleteFunc(all, func(e apiError) bool { return slices.Contains(common, e) })
}

func (r *renderer) addErrors(p *page, op operation) {
	const link = "[common errors](" + indexPage + "#common-errors)"
	p.add("### Errors")
	specific := r.specificErrors(op)
	if len(specific) == 0 {
		p.add("See the " + link + ".")
		return
	}
	r.addErrorTable(p, specific)
	p.add("See also the " + link + ".")
}

func (r *renderer) addErrorTable(p *page, all []apiError) {
	var rows [][]string
	for _, e := range all {
		code := fmt.Sprintf("[`%s`](../errors.md#%s)", e.code, manual.Anchor(e.code))
		rows = append(rows, []string{e.status, code, r.linkReplacer.Replace(e.cause)})
	}
	p.addTable([]string{"Status", "Code", "Cause"}, rows)
}
