// Package reportcmd implements "stockade report", which downloads sales reports and the audit log.
package reportcmd
