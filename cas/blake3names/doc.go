// Package blake3names lets clients name blobs by BLAKE3. A farm stores, signs and compares everything by SHA-256, so the
// package translates the requests of such clients and the responses to them. A blob's SHA-256 digest is called its own
// name.
//
// A durable table maps between the two digests of each blob. It contains only blobs that the package has hashed itself.
// The package never decides who may read a blob: that is decided by the SHA-256 digest.
package blake3names
