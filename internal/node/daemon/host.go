// Package daemon contains the parts that coordinators and workers share as long-running processes: the node's log, the
// address of its metrics and health checks, and status notifications to the program that started the node. The package
// does not depend on a farm, and installs no signal handler. A log file that is moved away or full never stops a node.
package daemon

import (
	"errors"
	"sync"
)

// Host connects a node to the program that runs it, with channels for signals and a callback for status changes. All
// fields are optional.
type Host struct {
	// Reopen makes the node reopen its log file each time that a value is received.
	Reopen <-chan struct{}
	// Leave is closed when a worker should end its builds, say goodbye and stop.
	Leave <-chan struct{}
	// Tell is called whenever the node's condition or its human-readable status changes. It must not block for long.
	Tell func(c Condition, sentence string)
	// Say shows a sentence to the person who has started the node. It must not block for long.
	Say func(sentence string)
	// Version is the program's version, which the node's metrics show.
	Version string
}

// Condition is the stage of a node's life cycle, such as starting or ready.
type Condition uint8

// The conditions.
const (
	Starting Condition = iota
	Waiting            // it runs, and needs others before it can do its part
	Ready              // it does its part
)

// Progress stores a node's condition. It is safe for concurrent use. Calling Set on a nil Progress does nothing.
type Progress struct {
	host Host

	mu       sync.Mutex
	now      Condition
	sentence string
}

// NewProgress returns a Progress in the condition Starting, which reports changes to h.
func NewProgress(h Host) *Progress { return &Progress{host: h, sentence: "it is starting"} }

// Set changes the condition and tells the host.
func (p *Progress) Set(c Condition, sentence string) {
	if p == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if c == p.now && sentence == p.sentence {
		return
	}
	p.now, p.sentence = c, sentence
	if p.host.Tell != nil {
		p.host.Tell(c, sentence)
	}
}

// Ready returns nil if the node's condition is Ready. Otherwise it returns the current status text as an error.
func (p *Progress) Ready() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.now == Ready {
		return nil
	}
	return errors.New(p.sentence)
}
