// Package cli contains the code that all groups of commands share: flags, calls to the admin API, output, confirmation
// prompts, help and error messages.
package cli
