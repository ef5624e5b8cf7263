// Package profiles puts sandbox profiles into messages and into words. Coordinators, workers and commands
// say the same sentence about a worker that a pool leaves out. The rules are in raftfsm/build.
package profiles

import (
	"fmt"
	"iter"
	"slices"
	"strings"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm/build"
	"gavel/sandbox"
)

// Of returns the statement of a worker with a runner, in a program of a release.
func Of(d sandbox.Description, release string) build.Sandbox {
	release, _, _ = strings.Cut(release, ", go") // the version and the commit are enough
	release = strings.NewReplacer(", commit ", "+", " with changes", "-changed").Replace(release)
	s := build.Sandbox{Release: fmt.Sprintf("%.60s", release)}
	for _, p := range d.Profiles {
		s.Profiles = append(s.Profiles, build.Profile(p))
	}
	return s
}

// Show returns a statement as a message, or nil if it states nothing.
func Show(s build.Sandbox) *gavelv1.Sandbox {
	if len(s.Profiles) == 0 {
		return nil
	}
	m := &gavelv1.Sandbox{Release: s.Release}
	for _, p := range s.Profiles {
		m.Profiles = append(m.Profiles, p.String())
	}
	return m
}

// Read returns the statement in a message. It leaves out the profiles that it cannot read.
func Read(m *gavelv1.Sandbox) build.Sandbox {
	s := build.Sandbox{Release: m.GetRelease()}
	for _, text := range m.GetProfiles() {
		if p, _ := build.ParseProfile(text); p.Number > 0 {
			s.Profiles = append(s.Profiles, p)
		}
	}
	return s
}

// LeftOut says which builds a worker does not get from a pool with the profile p, and what to change. It returns ""
// if the worker gives p on all of its platforms. members are the pool's workers. LeftOut advises another profile only if
// none of them would lose work, so the farm accepts the advice.
func LeftOut(s build.Sandbox, platforms []string, pool string, lane build.Lane, p build.Profile, members iter.Seq[build.Offering]) string {
	switch {
	case s.GivesAll(p, platforms, lane):
		return ""
	case len(s.Profiles) == 0:
		return fmt.Sprintf("gets no builds from pool %s, because its release states no sandbox profile: upgrade it", pool)
	}
	builds, remedy, other := "builds", "run it as root", build.Profile{Number: p.Number, OneUser: !p.OneUser}
	if p.OneUser {
		remedy = "run it with the sandbox native, or with docker and the newest release"
	}
	if !slices.ContainsFunc(s.Profiles, func(own build.Profile) bool { return own.Number == p.Number }) {
		remedy, other = "install a release that gives it", s.Profiles[0]
	} else if lane == build.LaneHouse {
		builds = "builds with an image"
	}
	why := fmt.Sprintf("gets no %s from pool %s, which has the sandbox profile %v: %s", builds, pool, p, remedy)
	for m := range members {
		if m.GivesAll(p, m.Platforms, lane) && !m.GivesAll(other, m.Platforms, lane) {
			return why
		}
	}
	return fmt.Sprintf("%s, or the admin types gavel pool set %s --sandbox-profile %v", why, pool, other)
}
