// Package pack stores many small blobs in one file, so that storing a blob needs no separate system call. A Cache
// belongs to one process and syncs nothing, because a lost blob is fetched again. A Store is durable, and uses a
// database engine instead of pack files. Both verify every blob that they return.
package pack
