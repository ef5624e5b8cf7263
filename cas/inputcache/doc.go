// Package inputcache is a worker's private cache of input trees, as directories that builds use as
// read-only lower layers. It returns only trees that are complete and verified. It never shares a
// file between trees by hard link, because a build may change files, which must only affect its
// own copy. A tree in use is never evicted. No tree is reused after a reboot, because only blobs
// are verified when read, not the files of trees.
package inputcache
