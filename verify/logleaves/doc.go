// Package logleaves derives the transparency log's leaves from the items that the replicated state machine produces:
// which leaves there are, their order, and their exact bytes. The coordinators that write the log and the auditors that
// replay it both use this package, so they always agree.
//
// The package never decides what is true, never signs anything by itself, and never reads a clock, a file or a network.
// A leaf depends only on the item, its transcript and the signed statements. JSON leaves follow RFC 8785, with 64-bit
// integers as decimal strings and digests in lower-case hex. Every leaf shows its kind, and whether it is the last leaf
// of an item.
package logleaves
