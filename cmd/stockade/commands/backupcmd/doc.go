// Package backupcmd implements "stockade backup" and "stockade restore".
package backupcmd
