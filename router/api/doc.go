// Package api defines the JSON request and response types of Stockade's HTTP API. The server and the Go
// client, package [stockade/router/client], both use these types.
//
// Quantities are whole units. A field with the omitzero or omitempty option is optional, and is omitted from
// the JSON if it has its zero value. The types work with both encoding/json and encoding/json/v2.
//
// The Validate methods check only that the fields of a request are consistent with each other. They return
// nil if the fields are consistent. The server checks the limits of each individual field.
package api
