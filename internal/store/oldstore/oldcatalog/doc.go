// Package oldcatalog is the catalog of data format 9: a map from blobs to small entries, in one file to which the
// processes of a machine append. Gavel only reads it; tests of the migration write it with Update and Commit.
// A crash or a damaged sector costs only the records that it touches. The package never looks at the
// content of a blob.
package oldcatalog
