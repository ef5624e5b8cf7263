// Package storage looks after a coordinator's blob store: which farm owns it, how long blobs are kept, which account a
// blob is charged to, and how an S3 bucket gets few requests. The stores themselves are in package cas.
package storage
