package client

import (
	"path"
	"slices"
	"strings"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/refusal"
	"gavel/internal/protocol/assurancepb"
	"gavel/raftfsm/build"
	"gavel/raftfsm/draw"
)

// CleanWarm converts the arguments of --warm (~/DIR or /tmp/DIR) to the form that build.Terms stores: sorted paths relative to /tmp.
func CleanWarm(list []string) (dirs []string, err error) {
	for _, given := range list {
		dir := given
		for _, home := range []string{"~/", "$HOME/"} {
			if rest, ok := strings.CutPrefix(given, home); ok {
				dir = "/tmp/" + rest
			}
		}
		dir, ok := strings.CutPrefix(path.Clean(dir), "/tmp/")
		if !ok {
			return nil, refusal.Malformed("--warm %q: want a directory below the build's home, which is /tmp, such as /tmp/.cache/go-build. Quote a path that begins with ~, so that your "+
				"shell does not expand it. If the cache is in the source directory, move the cache to /tmp, for example with --env CARGO_TARGET_DIR=/tmp/target", given)
		}
		dirs = append(dirs, dir)
	}
	slices.Sort(dirs)
	if dirs = slices.Compact(dirs); build.CheckWarm(dirs) != nil {
		return nil, refusal.Malformed("--warm: %v", build.CheckWarm(dirs))
	}
	return dirs, nil
}

// setWarmDirs checks o.Warm against the order's other options, and copies the directories into t.
func (o *Order) setWarmDirs(t *build.Terms, private bool) (err error) {
	switch {
	case len(o.Warm) == 0:
		return nil
	case o.Vary != 0 || o.ValueAtRisk != nil:
		return refusal.Malformed("--warm cannot be combined with --vary or --value-at-risk: leave --warm out")
	case !private && t.SamplePPM > 0 && t.SamplePPM < draw.PPM:
		return refusal.Malformed("--warm needs --verify 100%% in pool %s, because a worker loses no stake for a wrong result from a warm cache", t.Pool)
	}
	t.Warm, err = CleanWarm(o.Warm)
	return err
}

// noteWarm records which workers built with a warm cache, and which of those got a different result when they
// rebuilt without the cache.
func (r *Report) noteWarm(b *gavelv1.Build) {
	limited := func(a *gavelv1.Attempt) bool {
		return a.Status == build.StatusTimeout.String() || a.Status == build.StatusOOM.String()
	}
	for _, a := range b.Attempts {
		if !a.Warm {
			continue
		}
		r.Warm = append(r.Warm, a.Worker)
		if slices.ContainsFunc(b.Attempts, func(again *gavelv1.Attempt) bool {
			return again.Worker == a.Worker && again.Round == build.RoundRecheck.String() && len(again.Result) > 0 && !slices.Equal(again.Result, a.Result) && !limited(a) && !limited(again)
		}) {
			r.Poisoned = append(r.Poisoned, a.Worker)
		}
	}
	r.WarmOnly = assurancepb.Of(b).Warm
}

// ranCold reports whether the order asked for warm directories, but no worker used them.
func (o *Order) ranCold(r *Report) bool {
	return len(o.Warm) > 0 && len(r.Warm) == 0 && r.Delivered && !r.Reused
}

// NeedsCold reports whether warm directories may have prevented a verified result. If so, submit the build again
// without warm directories.
func (r *Report) NeedsCold() bool { return len(r.Poisoned) > 0 && r.Verdict != build.Judged.String() }

// slowestWarm returns the longest run time among the earlier builds, warm or cold. It returns 0 if none of them used a warm cache.
// Declare at least this time: the next run may be cold, and a rate pool would stop it if the declared time came from a fast, warm run.
func slowestWarm(earlier []*gavelv1.Build) (millis int64) {
	warm := false
	for _, b := range earlier {
		for _, a := range b.Attempts {
			warm = warm || a.Warm
			if a.Agreed && b.Status == build.StatusExited.String() {
				millis = max(millis, a.WorkedMillis)
			}
		}
	}
	if !warm {
		return 0
	}
	if len(earlier) == earlierAsked { // a full list may not reach back to the last cold run, so also use the newest build's declared time
		return max(millis, earlier[0].Size.GetMillis())
	}
	return millis
}
