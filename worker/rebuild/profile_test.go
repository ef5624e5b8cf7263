package rebuild

import (
	"context"
	"strings"
	"testing"

	"gavel/sandbox"
)

// giving refuses what a real runner with these profiles refuses, and reports the profile that it was asked for.
type giving struct {
	catRunner
	profiles []sandbox.Profile
}

func (r giving) Describe() sandbox.Description { return sandbox.Description{Profiles: r.profiles} }

func (r giving) Run(_ context.Context, s sandbox.Spec) (sandbox.Result, error) {
	p, err := s.ProfileAmong(r.profiles)
	return sandbox.Result{Detail: p.String()}, err
}

func TestARebuildTakesTheNearestProfile(t *testing.T) {
	owners, oneUser := sandbox.Profile{Number: 1}, sandbox.Profile{Number: 1, OneUser: true}
	root, user, docker := []sandbox.Profile{owners, oneUser}, []sandbox.Profile{oneUser}, []sandbox.Profile{owners}
	for _, c := range []struct {
		had        sandbox.Profile
		given      []sandbox.Profile
		runs, lack string
	}{
		{oneUser, root, "1-one-user", ""}, {owners, root, "1", ""}, {sandbox.Profile{}, user, "1-one-user", ""},
		{owners, user, "1-one-user", "as root"}, {oneUser, docker, "1", "--sandbox native"}, {sandbox.Profile{Number: 2}, root, "1", "a newer gavel"},
	} {
		runner, lack := nearest(giving{profiles: c.given}, "image", c.had)
		res, err := runner.Run(t.Context(), sandbox.Spec{Root: "image"})
		if err != nil || res.Detail != c.runs || (lack == "") != (c.lack == "") || !strings.Contains(lack, c.lack) {
			t.Errorf("%+v: it ran under %s (%v), and says %q", c, res.Detail, err, lack)
		}
	}
}
