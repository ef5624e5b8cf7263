// Package daemon is what a coordinator and a worker have in common as processes that run for
// years: their log, the metrics and answers that others watch them by, and what they tell
// the program that started them. It knows no farm, and never reads a signal by itself. A log
// file that is moved away or full never stops a node.
package daemon

import (
	"errors"
	"sync"
)

// Host is the program that runs a node, as far as the node needs it. Its zero value is one
// that wants nothing.
type Host struct {
	// Reopen makes the node open its log file again, for each value.
	Reopen <-chan struct{}
	// Leave is closed when a worker should end its builds, say goodbye and stop.
	Leave <-chan struct{}
	// Tell is called at each change of the node's condition, with a sentence for people. It
	// must return soon.
	Tell func(c Condition, sentence string)
	// Version is the program's version, which the node's metrics show.
	Version string
}

// Condition is how far a node is.
type Condition uint8

// The conditions.
const (
	Starting Condition = iota
	Waiting            // it runs, and needs others before it can do its part
	Ready              // it does its part
)

// Progress holds a node's condition. It is safe for concurrent use. Nobody watches a nil one.
type Progress struct {
	host Host

	mu       sync.Mutex
	now      Condition
	sentence string
}

// NewProgress returns that of a node that starts.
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

// Ready returns nil if the node does its part, and otherwise why it does not.
func (p *Progress) Ready() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.now == Ready {
		return nil
	}
	return errors.New(p.sentence)
}
