// Package pack keeps many small blobs in one file, so that storing one takes no system call of its own.
// A Cache belongs to one process and syncs nothing, because a lost blob is fetched again. A Store is
// durable, and has an engine in place of packs. Neither returns a blob that it has not verified.
package pack
