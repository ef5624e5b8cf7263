// Package lineage defines the proof of a file: the actions that led to it, each with the farm's
// evidence for its result. It reads and writes proofs, and believes nothing that they say. Package
// check verifies a proof, package walk gathers one, and package index is what a coordinator knows.
package lineage
