package buildterms

import (
	"path"
	"slices"
	"strings"

	"gavel/api/refusal"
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

// setWarmDirs checks r.Warm against the order's other options, and copies the directories into t.
func (r *Request) setWarmDirs(t *build.Terms, private bool) (err error) {
	switch {
	case len(r.Warm) == 0:
		return nil
	case r.Vary != 0 || r.ValueAtRisk != nil:
		return refusal.Malformed("--warm cannot be combined with --vary or --value-at-risk: leave --warm out")
	case !private && t.SamplePPM > 0 && t.SamplePPM < draw.PPM:
		return refusal.Malformed("--warm needs --verify 100%% in pool %s, because a worker loses no stake for a wrong result from a warm cache", t.Pool)
	}
	t.Warm, err = CleanWarm(r.Warm)
	return err
}
