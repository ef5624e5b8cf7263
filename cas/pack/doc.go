// Package pack keeps many small blobs in one file, so that storing one takes no system call of its own.
// A Cache belongs to one process and syncs nothing, because a lost blob is fetched again. A Store is
// durable, and the processes of one machine share it; a coordinator does not use one. Neither returns a
// blob that it has not verified.
package pack
