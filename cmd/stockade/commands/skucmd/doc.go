// Package skucmd implements "stockade sku", which manages SKUs and their stock.
package skucmd
