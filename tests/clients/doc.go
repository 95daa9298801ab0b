// Package clients tests the client libraries for Go, TypeScript, Python and PHP as applications use them. The tests
// install the packages, run the samples of their READMEs, and call real nodes or stubs that inject faults. They need
// Node.js, Python, PHP and other tools, which "make test-clients" installs.
//
// Outside the full suite, the tests that start processes are skipped.
//
// Most tests spend their time waiting, so they run in parallel. A test runs alone if it needs the CPU or has short
// timeouts. For the same reason, CI runs this package and tests/e2e in turn.
package clients
