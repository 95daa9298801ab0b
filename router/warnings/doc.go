// Package warnings words the warnings of successful writes, for both the server and the command line. A warning describes a
// correct result, and never changes a status. Package plan decides which warnings the change of a SKU gets.
package warnings
