// Package plaindir stores blobs in a directory that can be read without Gavel. Each blob is a file
// blobs/sha256/HASH, as in OCI layouts, so a build's inputs and its image fit into one directory.
// It never removes or replaces a valid blob, and writes nothing when it only reads. Content that
// it returns always matches the digest. Check finds files with wrong content.
package plaindir
