// Package plan decides what a change does to a SKU.
package plan
