// Package plan decides what a change does to a SKU. Single routes, bulk changes, imports, undos and their previews all
// call For, so that each rule has one place. The package does no I/O and reads no clock. Router.Apply supplies the state
// for a single write, and Router.PlanChanges for the SKUs of a bulk change or an import.
//
// A plan has three kinds of findings:
//
//	Finding    Meaning                                   The change
//	rejection  The ledger would reject the change.       fails, without an override
//	objection  The change is valid, but probably harms.  fails, unless the request allows its code
//	note       The result is correct, but worth knowing. succeeds, with a warning
//
// An emergency action meets no objection (see emergency.go). Summary adds up the plans of one request,
// and has the rules that span SKUs.
package plan
