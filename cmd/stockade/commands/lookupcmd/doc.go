// Package lookupcmd implements the commands that describe the program itself: config, explain and version.
package lookupcmd
