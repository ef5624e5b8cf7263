package rebuild

import (
	"context"
	"fmt"

	"gavel/sandbox"
)

// profiled runs every command under one profile.
type profiled struct {
	sandbox.Runner
	profile sandbox.Profile
}

// Run implements sandbox.Runner.
func (r profiled) Run(ctx context.Context, s sandbox.Spec) (sandbox.Result, error) {
	s.Profile = r.profile
	return r.Runner.Run(ctx, s)
}

// nearest returns a runner that uses the original build's sandbox profile, or else the closest profile that r supports.
// In the second case, lack is a message that names both profiles.
func nearest(r sandbox.Runner, root string, had sandbox.Profile) (_ profiled, lack string) {
	all := r.Describe().Profiles
	for _, p := range []sandbox.Profile{had, {Number: had.Number, OneUser: !had.OneUser}, {}} {
		given, err := sandbox.Spec{Root: root, Profile: p}.ProfileAmong(all)
		if err != nil {
			continue
		}
		if had.Number == 0 || given == had {
			return profiled{r, p}, ""
		}
		remedy := "rebuild as root with --sandbox native"
		if given.Number != had.Number {
			remedy = "rebuild with a newer gavel"
		}
		return profiled{r, p}, fmt.Sprintf("the farm built under sandbox profile %v, and this machine under %v. This is a likely cause of the difference: %s", had, given, remedy)
	}
	return profiled{r, had}, ""
}
