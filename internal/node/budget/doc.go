// Package budget keeps a store within a number of bytes, and its disk from filling up. A Budget admits writes, an
// Evictor removes the least recently used blobs and the oldest logs, and a Reserve is room for the moment when the disk is full all
// the same. Nothing here asks Raft or another machine for permission. A blob never goes while a running build needs it,
// or while it is evidence. A leased blob goes only from a store that is far above its size, or cannot take a write.
package budget
