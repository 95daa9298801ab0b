// Package eventscmd implements "stockade events", which prints or exports the event stream.
package eventscmd
