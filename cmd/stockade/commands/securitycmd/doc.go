// Package securitycmd implements the commands that manage credentials: "stockade certs" and "stockade token".
package securitycmd
