// Package check verifies the proof of a file. It checks each build's evidence, that each result came from the action that the proof
// claims, and where every input came from. Call [Proof] or [Request.Check] for a proof, and [Given] or [Request.CheckBundle] for a bundle.
//
// The package contacts no farm. Only Request and OpenCheckout read files or the clock. An input counts as a step's output
// only if the digests are equal, whatever the proof claims. Every step that the file depends on is checked, so a proof
// cannot hide a poorly verified step behind a well verified one.
package check
