package sandbox

import (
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

// String returns the profile as users write it: "1" or "1-one-user".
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
