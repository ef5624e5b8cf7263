// Package disk owns a content-addressed store in one local directory. Small blobs are rows of an engine, and
// large ones are files; a store without an engine has only files, and processes can share it. It trusts neither
// its disk nor its callers: it checks every digest and size when it stores a blob and when it reads one, a large one
// that it has verified before by a checksum in its memory. It removes a damaged blob and reports it as not found.
// No crash or race leaves half a blob.
package disk
