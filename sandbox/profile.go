package sandbox

import (
	"cmp"
	"fmt"
	"slices"
)

// Profile identifies everything that a command can observe of its sandbox. Runners that provide the same Profile give
// the same results.
//
// The zero Profile means number 1, with the image's file owners preserved if the runner supports that.
type Profile struct {
	// Number is the version of the sandbox's behaviour, starting at 1. A version never changes once it is released.
	Number uint32
	// OneUser says that all files of an image belong to the command's user, as they do without root.
	OneUser bool
}

// DefaultCPUMillis returns the value of Limits.CPUMillis for a command that sets none. That is one CPU from number 2
// on, so that the command sees the same on machines of every size. Under number 1 it is 0, which means all CPUs.
func (p Profile) DefaultCPUMillis() int64 {
	if p.Number >= 2 {
		return 1000
	}
	return 0
}

// cpuMillis returns the command's limit of CPUs, or else its profile's default.
func (s Spec) cpuMillis() int64 { return cmp.Or(s.Limits.CPUMillis, s.Profile.DefaultCPUMillis()) }

// String returns the profile as users write it, such as "1" or "2-one-user".
func (p Profile) String() string {
	if p.OneUser {
		return fmt.Sprintf("%d-one-user", max(p.Number, 1))
	}
	return fmt.Sprint(max(p.Number, 1))
}

// ProfileAmong chooses the sandbox profile for s from the list that a runner supports. It prefers the exact profile
// that s asks for. If s uses no image (HostRoot) or has the zero Profile, the first profile with the same Number is
// accepted too. If no profile fits, the error wraps ErrRefused.
func (s Spec) ProfileAmong(given []Profile) (Profile, error) {
	want := Profile{Number: max(s.Profile.Number, 1), OneUser: s.Profile.OneUser}
	i := slices.Index(given, want)
	if i < 0 && (s.Root == HostRoot || s.Profile == Profile{}) {
		i = slices.IndexFunc(given, func(p Profile) bool { return p.Number == want.Number })
	}
	if i < 0 {
		return Profile{}, refuse("the build needs sandbox profile %s, but this machine gives only %s", s.Profile, given)
	}
	return given[i], nil
}
