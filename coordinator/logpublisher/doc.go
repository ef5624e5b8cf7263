// Package logpublisher makes the farm's evidence public. It stores the items that each applied Raft entry produces for the
// transparency log, derives their leaves, and appends the leaves to this node's own log. It signs checkpoints with the
// cluster's key, and collects the other coordinators' cosignatures. It also writes the files that an audit needs beside
// the log, and later packs them. The applied state decides what is logged and in which order, so every coordinator has
// the same log.
//
// The package keeps these rules. An entry's items are on disk before Raft may delete the entry, and before a checkpoint
// that covers them is signed. Each leaf is appended once and in order, even after a crash. An entry is published only
// when no price or result in it is secret any more. This node cosigns only checkpoints of the log that it holds itself.
package logpublisher
