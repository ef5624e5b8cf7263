// Package check verifies the proof of a file. It checks each build's evidence, that each result came from the action that the proof
// claims, and where every input came from. Call [Proof] or [Request.Check] for a proof, and [Given] or [Request.CheckBundle] for a bundle.
//
// The package contacts no farm. Only Request and OpenCheckout read files or the clock. An input counts as a step's output
// only if the digests are equal, whatever the proof claims. Every step that the file depends on is checked, so a proof
// cannot hide a poorly verified step behind a well verified one.
//
// With a clone, the reader's commit says which job has made the file. That check goes through these files:
//
//	check.go       verifies the evidence, and calls jobBook.check
//	claim.go       finds the job by the file's path or name
//	derive*.go     compute that job's action; derive.go lists what the evidence may fill in
//	match.go       compares the digests and the packages, for the job and for each job that it needs
//	jobcheck.go    accepts the steps, or explains the difference
//	judge.go       counts the machines of each step
//	jobsearch.go   runs the same match before all that, to ask a farm for the right steps
package check
