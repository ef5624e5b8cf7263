// Package publish makes the farm's evidence public. It stores what every applied entry
// leaves for the transparency log, derives the leaves, appends them to this node's own log,
// signs checkpoints with the cluster's key, gathers the other coordinators' cosignatures,
// writes the files that an audit needs beside the log, and later packs them. It never decides
// what is logged or in which order: both follow from the applied state, so every coordinator
// has the same log.
//
// It keeps these rules. What an entry leaves is on disk here before Raft may delete the
// entry, and before a checkpoint over it is signed. Each leaf is appended once and in order, also after a crash. An entry is published
// only when no price or result in it is secret any more. This node cosigns only checkpoints
// of the log that it holds itself.
package publish
