// Package cas defines content-addressed storage: digests, the Store interface, the errors on which
// callers can act, and resource names. It stores no blobs itself (see cas/disk), and does not
// decide who may see them (see cas/visibility). Every blob is identified by SHA-256 and size. Content
// that does not match its digest is never accepted, and reading it fails before the last byte.
package cas
