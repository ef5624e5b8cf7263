// Package mirror copies a coordinator's stored items to the other coordinators. A store is the set of items of one kind, such as blobs. The
// package needs neither Raft nor a leader, because an item's version only rises and deletions are not mirrored. A write returns when a
// majority has the item, and an item counts as absent only when a majority lacks it. So no call depends on a slow or dead minority.
package mirror
