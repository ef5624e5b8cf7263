// Package visibility decides who may see which blob in a store that all accounts share. It stores no content. An account can
// read the blobs that it uploaded or was granted. A tree that names a blob does not make the blob readable.
//
// The package never reveals which blobs another account has. Such a blob appears not to exist, and uploading it takes
// as long as uploading a new blob.
package visibility
