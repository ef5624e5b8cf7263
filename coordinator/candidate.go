package coordinator

import "context"

// copying is something that a candidate must have from the others before it counts.
type copying struct {
	what string // such as "the blobs"
	copy func(context.Context) error
}

// beforeCounting registers, while the node starts, something that it must copy if it is a candidate.
// The function is called after the node has caught up with Raft's log, and again until it returns nil.
func (n *node) beforeCounting(what string, copy func(context.Context) error) {
	n.copies = append(n.copies, copying{what, copy})
}
