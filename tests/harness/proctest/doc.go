// Package proctest runs the stockade binary and other programs for the tests in tests/e2e and tests/clients.
//
// A package that uses it must be two directories below the root of the repository, and must call [Main] from its
// TestMain. The first test that needs the binary builds it. Outside the full suite, such tests are skipped.
//
// [StartCluster] and [StartDev] cover most tests. To choose the flags of the nodes, prepare them with [NewNodes], and call
// [Process.StartWithCleanup] and then [StartAll].
package proctest
