// Package retention removes blobs from the farm's store that have been unused for the configured time. Most are inputs of
// settled builds, which are kept so that anybody can run those builds again. The package decides only when to sweep and how
// old a blob must be. The caller lists the needed blobs: those of running builds, and the results that the farm state still
// names. A sweep never removes a listed blob, and removes nothing if the list is not available. The transparency log and the
// statements are not in the store, so the log and a sweep never wait for each other.
package retention
