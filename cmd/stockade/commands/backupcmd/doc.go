// Package backupcmd implements "stockade backup", "stockade restore" and "stockade reenter".
package backupcmd
