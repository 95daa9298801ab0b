package main

import (
	"fmt"
	"net/url"
	"path"
	"slices"
	"strings"

	"stockade/internal/clientnames"
)

// commonParameters names the parameter components that the index page describes once.
// An operation lists one of them only if it overrides the description.
var commonParameters = []string{"RequestID", "Timeout", "IgnoredIdempotencyKey"}

func (op operation) heading() string { return op.method + " " + op.path }

// describePorts names the ports that serve the operation, such as "data (8400)".
func (op operation) describePorts() string {
	var names []string
	for _, s := range op.Servers {
		name := strings.ToLower(strings.TrimSuffix(s.Description, " port"))
		if address, err := url.Parse(s.URL); err == nil {
			name += " (" + address.Port() + ")"
		}
		names = append(names, name)
	}
	return strings.Join(names, ", ")
}

// minimumRole names the lowest role that may call the operation.
func (op operation) minimumRole() string {
	if len(op.Security) == 0 || len(op.Security[0].Token) == 0 {
		return "none (no token needed)"
	}
	return "`" + op.Security[0].Token[0] + "`"
}

// describeClientMethods names the operation's methods in the client libraries. It returns "" if no client has one.
func (op operation) describeClientMethods() string {
	methods := clientnames.MethodsOf(op.path, op.OperationID)
	var clients []string
	add := func(language string, names []string) {
		if len(names) > 0 {
			clients = append(clients, "`"+strings.Join(names, "` or `")+"` in "+language)
		}
	}
	add("Go", methods.Go)
	add("Python", methods.Python)
	add("TypeScript and PHP", methods.TypeScriptAndPHP)
	if len(clients) == 0 {
		return ""
	}
	return "[Client](../clients.md) methods: " + strings.Join(clients, "; ") + "."
}

func (r *renderer) addOperation(p *page, op operation) {
	p.addf("## %s", op.heading())
	p.addf("**%s**", op.Summary)
	p.addf("Port: %s. Minimum [role](../operations/security.md#roles): %s.", op.describePorts(), op.minimumRole())
	p.add(op.describeClientMethods())
	p.add(r.linkReplacer.Replace(op.Description))
	r.addParameters(p, op)
	r.addRequestBody(p, op)
	r.addSuccessResponses(p, op)
	addExample(p, op)
	r.addErrors(p, op)
}

func (r *renderer) addParameters(p *page, op operation) {
	if specific := slices.DeleteFunc(slices.Clone(op.Parameters), r.isCommonParameter); len(specific) > 0 {
		p.add("### Parameters")
		r.addParameterTable(p, specific)
	}
}

func (r *renderer) isCommonParameter(param parameter) bool {
	name := path.Base(param.Ref)
	return slices.Contains(commonParameters, name) && param.Description == r.Components.Parameters[name].Description
}

func (r *renderer) addParameterTable(p *page, parameters []parameter) {
	var rows [][]string
	for _, param := range parameters {
		rows = append(rows, []string{
			"`" + param.Name + "`",
			param.In,
			r.describeType(param.Schema, param.Required),
			r.describeWithConstraints(param.Description, param.Schema),
		})
	}
	p.addTable([]string{"Name", "In", "Type", "Description"}, rows)
}

func (r *renderer) addRequestBody(p *page, op operation) {
	body := op.RequestBody
	if body == nil {
		return
	}
	fields := r.fieldRows(body.Content[0].value.Schema, "")
	if !body.Required && len(fields) == 0 {
		return // only an empty object is accepted
	}
	p.add("### Request body")
	var types []string
	for _, media := range body.Content {
		types = append(types, "`"+media.name+"`")
	}
	need := "optional"
	if body.Required {
		need = "required"
	}
	p.addf("The body is %s. Content type: %s.", need, strings.Join(types, " or "))
	// The first sentence of a schema's description names the request, which the section has done already.
	_, rules, _ := strings.Cut(r.resolveSchema(body.Content[0].value.Schema).Description, ". ")
	if !strings.Contains(op.Description, rules) {
		p.add(rules)
	}
	p.addTable(fieldTableHeadings, fields)
	p.add(r.linkReplacer.Replace(body.Description))
}

func isSuccess(status string) bool { return strings.HasPrefix(status, "2") }

func (r *renderer) addSuccessResponses(p *page, op operation) {
	var items []string
	for _, res := range op.Responses {
		if !isSuccess(res.name) {
			continue
		}
		items = append(items, listItem(statusLine(res.name), res.value.Description))
		for _, media := range res.value.Content {
			item := fmt.Sprintf("  - Body (`%s`): %s", media.name, r.typeName(media.value.Schema))
			if body := r.resolveSchema(media.value.Schema); len(body.AnyOf) > 0 {
				item += ". " + r.linkReplacer.Replace(body.Description) // says which alternative applies
			}
			items = append(items, item)
		}
		if headers := nonCommonHeaderNames(res.value); len(headers) > 0 {
			items = append(items, "  - [Headers]("+indexPage+"#response-headers): "+strings.Join(headers, ", "))
		}
	}
	p.add("### Response")
	p.add(strings.Join(items, "\n"))
}

// nonCommonHeaderNames lists a response's headers, without those that every response has.
func nonCommonHeaderNames(res response) []string {
	var names []string
	for _, header := range res.Headers {
		if !slices.Contains([]string{"Request-Id", "Cache-Control"}, header.name) {
			names = append(names, "`"+header.name+"`")
		}
	}
	return names
}
