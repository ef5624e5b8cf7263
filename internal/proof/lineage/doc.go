// Package lineage defines the proof of a file: the actions that led to the file, each with the farm's evidence for its
// result. The package reads and writes proofs, but does not verify their content. Package check verifies a proof,
// package gather collects one, and package lineageindex is a coordinator's index of steps.
package lineage
