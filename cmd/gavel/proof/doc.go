// Package proof has the commands that check a farm's results without trusting the farm: verify, prove, recall, audit,
// statement, challenge and witness. It defines their flags and their output; the checks are in verify/ and
// internal/proof. Each checking command has an exit status that a script can rely on.
//
// The files:
//
//	audit.go            gavel audit
//	challenge.go        gavel challenge
//	prove.go            gavel prove
//	recall.go           gavel recall
//	recall_report.go    its report
//	statement.go        gavel statement
//	verify.go           gavel verify: its flags, the choice of the check, and the check of a bundle
//	verify_build.go     the check of a build that is named by its id
//	verify_file.go      the check of a file against a proof
//	verify_invoice.go   the check of an invoice
//	verify_release.go   the check of a release
//	verify_withheld.go  the command that a provenance withholds
//	witness.go          gavel witness
package proof
