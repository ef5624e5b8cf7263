package build

import (
	"fmt"
	"slices"

	"gavel/raftfsm/wire"
)

// A worker reports when it is sick, and then gets no new work (RuleHealth). docs/spec/PROTOCOL.md, 5.9, has the reasons.

// TypeHealth is the command in which a worker reports whether it is able to work. The worker signs it. It exists only
// under RuleHealth.
const TypeHealth Type = 105

// Sickness is the reason why a worker cannot work now, as the worker itself reports it. Numbers are append-only.
type Sickness uint8

// These are the health states that a worker can report.
const (
	Healthy     Sickness = 0
	SickDisk    Sickness = 1 // its disk is full, cannot be written, or does not answer
	SickEngine  Sickness = 2 // its container engine does not answer
	SickSandbox Sickness = 3 // its sandbox does not start
)

// String returns which part of the worker's machine has failed: "disk", "engine" or "sandbox". It returns "" for
// Healthy.
func (s Sickness) String() string {
	if s > SickSandbox {
		return fmt.Sprintf("sickness %d", uint8(s))
	}
	return [...]string{"", "disk", "engine", "sandbox"}[s]
}

// Health is the command in which a worker reports that it cannot work, or that it has recovered.
type Health struct{ Sickness Sickness }

// Code encodes or decodes the value in its canonical form.
func (m *Health) Code(c *wire.Coder) {
	c.U8((*uint8)(&m.Sickness))
	if c.Err() == nil && m.Sickness > SickSandbox {
		c.Refuse("unknown %v", m.Sickness)
	}
}

// sickHint returns text to append to a refusal for too few workers. The text mentions the sick workers that offer the
// platform, and is "" if there are none.
func (e *Env) sickHint(workers []*Worker, platform string) string {
	if e.Sickness == nil {
		return ""
	}
	sick := slices.DeleteFunc(slices.Clone(workers), func(w *Worker) bool { return e.Sickness(w.ID) == Healthy || !w.Offers(platform) })
	switch len(sick) {
	case 0:
		return ""
	case 1:
		return fmt.Sprintf(". Worker %s is sick: its %v does not work", sick[0].Name, e.Sickness(sick[0].ID))
	}
	return fmt.Sprintf(". %d workers are sick (gavel worker list)", len(sick))
}
