// Package ordercmd implements the commands for orders and their buyers: "stockade reservation" and "stockade buyer".
package ordercmd
