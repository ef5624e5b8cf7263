// Package disk owns a content-addressed store in one local directory that many
// processes share. It trusts neither its files nor its callers: it checks every digest
// and size when it stores a blob and when it reads one, a large one that it has verified before by a
// checksum in its memory. It moves a damaged blob
// away and reports it as not found. It writes a blob to a temporary file and renames
// the complete file into blobs/, so no crash or race leaves half a blob there. With a
// Journal, a power cut may damage small blobs, and the journal restores them.
package disk
