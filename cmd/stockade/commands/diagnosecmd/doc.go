// Package diagnosecmd implements the commands that examine a cluster or its files: doctor, health, inspect, support
// and top.
package diagnosecmd
