package client

import (
	"fmt"
	"slices"
	"strings"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/display/words"
	"gavel/raftfsm/build"
)

// DimensionWords maps each dimension to its name in messages. A dimension is a setting of the environment that validators can vary.
var DimensionWords = map[string]string{
	"path": "the build path", "hostname": "the host name", "uid": "the user id", "umask": "the umask", "locale": "the locale",
	"timezone": "the time zone", "clock": "the clock", "cpus": "the number of CPUs", "order": "the directory order", "addresses": "address randomisation",
}

// Dependence names a setting of the environment (a dimension) that changed the result when validators varied it.
type Dependence struct {
	Dimension string `json:"dimension"`
	Found     uint32 `json:"found"` // number of validators whose result changed with this dimension
	Tried     uint32 `json:"tried"` // number of validators that varied this dimension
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

// dependsOnEnvironment reports whether a validator found that the result depends on the environment.
func (r *Report) dependsOnEnvironment() bool {
	return r.found(build.FindDepends) || r.found(build.FindTogether)
}

// found reports whether a validator that varied the environment has this finding.
func (r *Report) found(finding build.Finding) bool {
	return slices.ContainsFunc(r.Varying(), func(s Seat) bool { return s.Finding == finding.String() })
}

// Varying returns the validators and panel members if the build asked them to vary the environment, and nil
// otherwise.
func (r *Report) Varying() []Seat {
	if len(r.Varied) == 0 {
		return nil
	}
	return slices.Concat(r.Validators, r.Panel)
}

// Failed reports whether the delivered result's command failed. Validators do not vary the environment of a failed
// command.
func (r *Report) Failed() bool {
	return r.Status != "" && !r.Stopped() && Failure(r.Status, r.ExitCode) != ""
}

// explainVaried appends to r.Reason the settings of the environment that changed the validators' results.
func (r *Report) explainVaried() {
	var on []string
	for _, d := range r.DependsOn {
		on = append(on, fmt.Sprintf("%s (%s)", DimensionWords[d.Dimension], d.Dimension))
	}
	unstable := r.found(build.FindUnstable)
	switch {
	case len(on) > 0 && unstable:
		r.Reason = words.Sentences(r.Reason, "some validators found that the result depends on "+strings.Join(on, ", ")+", and others got different results in the same environment")
	case len(on) > 0:
		r.Reason = words.Sentences(r.Reason, "the result depends on "+strings.Join(on, ", "))
	case unstable:
		r.Reason = words.Sentences(r.Reason, "the build is not deterministic: its result differs even in the same environment")
	}
}
