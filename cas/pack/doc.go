// Package pack stores many small blobs in one file, so that storing a blob needs no separate system call. A Cache
// belongs to one process and syncs nothing, because a lost blob is fetched again. It verifies every blob
// that it returns.
package pack
