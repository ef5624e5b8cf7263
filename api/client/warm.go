package client

import (
	"path"
	"slices"
	"strings"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/refusal"
	"gavel/internal/assured"
	"gavel/raftfsm/build"
	"gavel/raftfsm/draw"
)

// CleanWarm reads directories as --warm takes them, ~/DIR or /tmp/DIR, and returns them as terms have them.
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
			return nil, refusal.Malformed("--warm %q: want a directory below the build's home, which is /tmp, such as /tmp/.cache/go-build. "+
				"Put ~/… in quotes, or your shell replaces ~. Move a cache there that lies in DIR, such as with --env CARGO_TARGET_DIR=/tmp/target", given)
		}
		dirs = append(dirs, dir)
	}
	slices.Sort(dirs)
	if dirs = slices.Compact(dirs); build.CheckWarm(dirs) != nil {
		return nil, refusal.Malformed("--warm: %v", build.CheckWarm(dirs))
	}
	return dirs, nil
}

// warm writes the order's warm directories into terms.
func (o *Order) warm(t *build.Terms, private bool) (err error) {
	switch {
	case len(o.Warm) == 0:
		return nil
	case o.Vary != 0 || o.ValueAtRisk != nil:
		return refusal.Malformed("--warm excludes --vary and --value-at-risk: build cold for them")
	case !private && t.SamplePPM > 0 && t.SamplePPM < draw.PPM:
		return refusal.Malformed("--warm needs --verify 100%% in pool %s, because a warm builder risks no stake", t.Pool)
	}
	t.Warm, err = CleanWarm(o.Warm)
	return err
}

// noteWarm says who was warm, and who got another result cold.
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
	r.WarmOnly = assured.Of(b).Warm
}

// NeedsCold reports whether warm directories may have kept a build from a verified result. Submit it again without them.
func (r *Report) NeedsCold() bool { return len(r.Poisoned) > 0 && r.Verdict != build.Judged.String() }

// slowestWarm returns the longest run of earlier builds if one of them was warm, and otherwise 0. Any worker may be cold
// next time, and a rate pool would stop a run that takes so much longer than the last.
func slowestWarm(earlier []*gavelv1.Build) (millis int64) {
	warm := false
	for _, b := range earlier {
		for _, a := range b.Attempts {
			if warm = warm || a.Warm; a.Agreed && b.Status == build.StatusExited.String() {
				millis = max(millis, a.WorkedMillis)
			}
		}
	}
	if !warm {
		return 0
	}
	if len(earlier) == earlierAsked { // the last cold run may be older than all of them
		return max(millis, earlier[0].Size.GetMillis())
	}
	return millis
}
