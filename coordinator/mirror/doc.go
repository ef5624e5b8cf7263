// Package mirror copies what a coordinator stores to the other coordinators.
// It needs neither Raft nor a leader, because an item only gets a higher version, and it
// never removes anything. A write returns when a majority of the members has it, and an item is
// called absent only when a majority lacks it, so no call waits for a minority.
package mirror
