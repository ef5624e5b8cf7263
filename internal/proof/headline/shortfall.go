package headline

import (
	"errors"

	"gavel/internal/assurance"
)

// Shortfall is a way in which genuine evidence can be too little for a strict check. The zero value means none.
type Shortfall uint8

// These are all shortfalls.
const (
	Unnamed Shortfall = iota + 1
	Trial
	TooFew
	NotRebuilt
	Warm
	Narrowed
	NotConfirmed
	Unexplained
	Unchecked
	Incomplete
	SignersWord
	FailedCommand
	PerhapsFailed
	NoSubmodule
	UnreadJobs
	LaterLines
)

// Shortfalls has the words of each shortfall in a report's first line.
var Shortfalls = map[Shortfall]string{
	Unnamed:       "from a farm that you have not named",
	Trial:         "one computer made all runs",
	TooFew:        "too few machines vouch for it",
	NotRebuilt:    "not built again",
	Warm:          "only built warm",
	Narrowed:      "checked after a narrowed draw",
	NotConfirmed:  "not confirmed",
	Unexplained:   "an input is not explained",
	Unchecked:     "its inputs are not checked",
	Incomplete:    "its record is not complete",
	SignersWord:   "only its signer's word",
	FailedCommand: "left by a failed command",
	PerhapsFailed: "perhaps left by a failed command",
	NoSubmodule:   "a submodule is not checked out",
	UnreadJobs:    "the commit's jobs cannot be read",
	LaterLines:    "the month has more lines",
}

func (s Shortfall) String() string { return Shortfalls[s] }

// Refusal returns the headline of a file that fails for this shortfall.
func (s Shortfall) Refusal() string { return NotVerified + " (" + s.String() + ")" }

// Of returns the shortfall of a result that package stepdemands refuses with err.
func Of(err error) Shortfall {
	switch {
	case errors.Is(err, assurance.ErrNotRebuilt):
		return NotRebuilt
	case errors.Is(err, assurance.ErrWarm):
		return Warm
	case errors.Is(err, assurance.ErrNarrowed):
		return Narrowed
	}
	return NotConfirmed
}
