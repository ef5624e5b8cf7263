// Package retention removes blobs from the farm's store that have been unused for the configured time. Most are inputs
// of settled builds, which are kept so that anybody can run those builds again. The package decides only when to sweep
// and how old a blob must be. The caller lists the blobs that are needed, and the store removes the rest. A sweep never
// removes a blob that a running build needs, or a result that the farm state still names. If that list is not available,
// a sweep removes nothing. Coordinators keep the transparency log and statements elsewhere, so the log and a sweep never
// wait for each other.
package retention
