package problems

import (
	"cmp"
	"path"
	"strconv"
	"strings"

	"stockade/router"
	"stockade/router/api"
	"stockade/router/policy"
)

// A summary states the fact of a problem, and any remedy that holds in every interface. The console and the commands show it,
// followed by their own next step. It therefore names no routes, flags, headers or JSON fields, and has its times in the
// API's format, which they convert to local time.

// SummaryOf returns the summary of a problem. It returns the detail if there is none, as on the data port.
func SummaryOf(p *api.Problem) string { return cmp.Or(p.Summary, p.Detail) }

// withAdvice appends the API's advice to the detail of a problem, but not to its summary.
func withAdvice(p *api.Problem, advice string) *api.Problem {
	if advice != "" {
		p.Detail = shorten(p.Detail+" "+advice, maxDetailBytes)
	}
	return p
}

// summarizeRejection replaces the detail of a rejection with its summary, followed by the API's advice.
func summarizeRejection(r *router.Rejection, o Origin, p *api.Problem) {
	def := byResultCode[r.Code]
	template, remedy := def.summaryFor(r, o)
	p.Summary = expandTemplate(template, r, o.IDSalt, p)
	if p.Summary == "" { // The rejection lacks a value.
		p.Summary = cmp.Or(expandTemplate(def.summaryTemplateByOp[anyOp], r, o.IDSalt, p), def.Title+".")
	}
	advice := def.adviceFor(o.Op, hasNoneLeft(r))
	if remedy != "" { // The remedy takes the place of the advice that all operations share.
		p.Summary += " " + remedy
		advice = def.adviceByOp[o.Op]
	}
	p.Detail = p.Summary
	withAdvice(p, advice)
	if def.fieldPointer != "" {
		p.Errors[0].Detail = p.Detail
	}
}

// subjects has the words for the fields and parameters that staff fill in, apart from those of a policy.
var subjects = map[string]string{
	"components":      "The list of components",
	"counted":         "The counted quantity",
	"counted_at":      "The time of the count",
	"delta":           "The quantity",
	"happened_at":     "The time of the movement",
	"metadata":        "The metadata",
	"on_hand":         "The stock on hand",
	"opens_at":        "The start of the sale",
	"quantity":        "The quantity",
	"recount_shipped": "The time up to which orders have left",
	"shipped":         "The time up to which orders have left",
	"sku":             "The SKU",
	"sold_before":     "The time up to which orders have left",
}

// summarizeFieldErrors returns the summary of validation errors. The mistakes of a program, such as a wrong header, get
// only a general sentence.
func summarizeFieldErrors(errs []api.FieldError, isFileRow bool) string {
	var sentences []string
	for _, e := range errs {
		if subject := subjectOf(e, isFileRow); subject != "" {
			sentences = append(sentences, subject+" "+e.Detail+".")
		}
	}
	return cmp.Or(shorten(strings.Join(sentences, " "), maxDetailBytes), "The request is not valid.")
}

// subjectOf returns the words for the location of an error, or "" if staff cannot know that location.
func subjectOf(e api.FieldError, isFileRow bool) string {
	if e.Column != "" {
		return "Column " + e.Column
	}
	if !isFileRow && strings.HasPrefix(e.Detail, "is unknown") { // The detail lists the API's names.
		return ""
	}
	name := e.Parameter
	if e.Pointer != nil {
		name = path.Base(*e.Pointer)
	}
	if _, isInPolicy := policy.ByName[name]; isInPolicy {
		return policy.QuotedLabel(name)
	}
	switch {
	case subjects[name] != "":
		return subjects[name]
	case !isFileRow || e.Pointer == nil:
		return ""
	case *e.Pointer == "":
		return "The line"
	}
	return "The field " + strconv.Quote(strings.TrimPrefix(*e.Pointer, "/")) // The file itself has that name.
}
