// Package disk implements a content-addressed store in one local directory. Small blobs are rows in a database engine,
// and large blobs are files. A store without an engine has only files, and several processes can share it.
//
// The store trusts neither its disk nor its callers. It checks the digest and size of every blob that it stores or
// reads. A large blob that it has verified before is checked against a checksum in memory. A damaged blob is removed
// and reported as not found. No crash or race leaves a partial blob.
package disk
