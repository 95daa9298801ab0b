package main

import "strings"

// ArgumentShape returns a JavaScript object with the names of an operation's arguments, and of their fields at any depth.
// The TypeScript client needs the names to find the getters of a class instance.
func (api *spec) ArgumentShape(op operation) (string, error) {
	operations, err := api.Operations()
	if err != nil {
		return "", err
	}
	var policy []field
	for _, other := range operations {
		for _, f := range other.Fields {
			if f.Patch {
				policy = append(policy, f)
			}
		}
	}
	return api.formatShape(op.Fields, policy), nil
}

// formatShape formats the names of fields. The rules of a bulk change have no schema, but the fields of a policy.
func (api *spec) formatShape(fields, policy []field) string {
	if len(fields) == 0 {
		return "null"
	}
	var members []string
	for _, f := range fields {
		s := api.resolve(f.Schema)
		if s.Items != nil {
			s = api.resolve(s.Items)
		}
		parts := s.Fields()
		if f.Name == "rules" {
			parts = policy
		}
		members = append(members, f.Name+": "+api.formatShape(parts, policy))
	}
	return "{ " + strings.Join(members, ", ") + " }"
}
