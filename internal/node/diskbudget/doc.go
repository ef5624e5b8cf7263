// Package diskbudget limits the size of a blob store, and keeps its disk from filling up. A Budget admits writes. An
// Evictor removes the least recently used blobs and the oldest logs. A Reserve is spare disk space for the case that
// the disk fills up anyway.
//
// The package never asks Raft or another machine for permission. It never evicts evidence, or a blob that a running
// build needs. It evicts a recently used (leased) blob only if the store is far above its size, or cannot take a write.
package diskbudget
