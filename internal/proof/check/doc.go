// Package check verifies the proof of a file. It checks each build's evidence, that each action belongs to its result,
// and where every input came from. Use Proof or Request.Check for a proof, and Given or Request.CheckBundle for a
// bundle. The package contacts no farm, and only Request and OpenCheckout read files or the clock. It links an input to
// a step only by their equal digests, never by the proof's claim. It checks every step that the file depends on, so a
// proof cannot hide a weak step behind a strong one.
package check
