package main

import "slices"

// fieldRequiredByRequestType names, by operation, a field that the API does not require, but the libraries' exported
// request type does. Programs read that field from the type without a check, so the type must keep requiring it. The
// method accepts a wider type.
var fieldRequiredByRequestType = map[string]string{"create_purchase_token": "sku"}

// ArgumentsSuffix returns the end of the name of the type that the operation's method accepts.
func (op operation) ArgumentsSuffix() string {
	if op.NarrowRequestFields() != nil {
		return "Arguments"
	}
	return "Request"
}

// NarrowRequestFields returns the fields of the exported request type. It returns nil if the method accepts that type.
func (op operation) NarrowRequestFields() []field {
	i := slices.IndexFunc(op.Fields, func(f field) bool { return f.Name == fieldRequiredByRequestType[op.ID] })
	if i < 0 {
		return nil
	}
	fields := slices.Clone(op.Fields)
	fields[i].Required = true
	return fields
}
