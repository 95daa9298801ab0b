// Package pgtest runs a PostgreSQL server for one test. It supports only Unix systems.
package pgtest
