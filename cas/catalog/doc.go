// Package catalog is a map from blobs to small entries that the processes of one machine share. Each
// process has all of it in memory, and learns the changes of the others from one file to which all
// append. A crash or a damaged sector costs only the records that it touches. The package never looks
// at the content of a blob.
package catalog
