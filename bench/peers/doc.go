// Package peers implements the usual ways in which shops reserve stock, each in its
// best-known form, on real servers. It measures what they cost, and what they do when a
// client dies in the middle and its request is sent again. Stockade is one of the peers, and
// the tests also measure it in more detail. It needs Linux.
//
// It is a module of its own, so that its drivers are not dependencies of Stockade.
package peers
