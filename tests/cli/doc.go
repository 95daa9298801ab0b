// Package cli tests whole commands of the stockade program, and the pages of the manual that describe them. The tests
// run commands and servers in their own process. Tests that start the binary are in tests/e2e.
//
// All of them are in one package, so that the server is linked into only one test binary.
package cli
