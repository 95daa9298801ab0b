// Package servercmd implements the commands that run servers: dev, node and router.
package servercmd
