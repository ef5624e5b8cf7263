// Package check verifies the proof of a file: each build's evidence, that each action belongs to its result, and
// where every input came from. Every program that says whether a file is good calls it: Proof and Request.Check for
// a proof, Given and Request.CheckBundle for a bundle. It asks no farm, and only Request and OpenCheckout read files
// or the clock. It believes no edge: an input is made by a step if their digests are equal. Every step that the file reaches
// is judged, so a prover cannot hide a weak step behind a strong one.
package check
