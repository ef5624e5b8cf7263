package client

import (
	"fmt"
	"slices"
	"strings"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm/build"
)

// DimensionWords describe each dimension of the environment for people.
var DimensionWords = map[string]string{
	"path": "the build path", "hostname": "the host name", "uid": "the user id", "umask": "the umask", "locale": "the locale",
	"timezone": "the time zone", "clock": "the clock", "cpus": "the number of CPUs", "order": "the directory order", "addresses": "address randomisation",
}

// Dependence is a dimension of the environment that changes the result.
type Dependence struct {
	Dimension string `json:"dimension"`
	Found     uint32 `json:"found"` // validators whose result it changed
	Tried     uint32 `json:"tried"` // of so many that varied it
}

func dependences(b *gavelv1.Build) []Dependence {
	if len(b.Vary) == 0 {
		return nil
	}
	out := []Dependence{}
	for _, x := range b.Dependences {
		out = append(out, Dependence{x.Dimension, x.Found, x.Tried})
	}
	return out
}

// dependent reports whether a validator found that the environment changes the result, or that
// the result changes by itself.
func (r *Report) dependent() bool {
	for _, s := range r.Varying() {
		switch s.Finding {
		case build.FindDepends.String(), build.FindTogether.String(), build.FindUnstable.String():
			return true
		}
	}
	return false
}

// unexplored reports whether no validator could say if the environment changes the result.
func (r *Report) unexplored() bool {
	if len(r.Varied) == 0 || r.dependent() {
		return false
	}
	for _, s := range r.Varying() {
		if s.Finding == build.FindSame.String() {
			return false
		}
	}
	return true
}

// Varying returns the seats that were asked to vary something.
func (r *Report) Varying() []Seat {
	if len(r.Varied) == 0 {
		return nil
	}
	return slices.Concat(r.Validators, r.Panel)
}

// Failed reports whether the command of the delivered result failed. Then validators vary
// nothing.
func (r *Report) Failed() bool {
	return r.Status != "" && !r.Stopped() && Failure(r.Status, r.ExitCode) != ""
}

// explainVaried adds to the reason on what the result depends, according to the validators
// that could find out.
func (r *Report) explainVaried() {
	var on []string
	for _, d := range r.DependsOn {
		on = append(on, fmt.Sprintf("%s (%s)", DimensionWords[d.Dimension], d.Dimension))
	}
	unstable := slices.ContainsFunc(r.Varying(), func(s Seat) bool { return s.Finding == build.FindUnstable.String() })
	switch {
	case len(on) > 0 && unstable:
		r.Reason = sentences(r.Reason, "some validators found that the result depends on "+strings.Join(on, ", ")+", and others got different results in the same environment")
	case len(on) > 0:
		r.Reason = sentences(r.Reason, "the result depends on "+strings.Join(on, ", "))
	case unstable:
		r.Reason = sentences(r.Reason, "the build is not deterministic: its result differs even in the same environment")
	}
}
