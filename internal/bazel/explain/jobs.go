package explain

import (
	"slices"
	"strings"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/display"
)

// These are the values of the field CacheMiss of gavelv1.Cause.
const (
	Forgotten    = "forgotten"
	OtherAccount = "other account"
)

// cacheMissClause returns the end of the sentence about a job that ran although nothing changed.
func cacheMissClause(miss string) string {
	switch miss {
	case Forgotten:
		return ", because the cache knows only the farm's last 4,096 builds"
	case OtherAccount:
		return ", because another account has the earlier result"
	}
	return ""
}

// ofRelease reports whether an explanation is about gavel release, which uses neither the cache nor a job's inputs.
func ofRelease(e *gavelv1.Explanation) bool {
	_, command, _ := strings.Cut(e.Title, "gavel ") // a job's name may stand before it, and has no spaces
	return strings.HasPrefix(command, "release")
}

// ofJobs reports whether an explanation is about a run of gavel run or gavel release.
func ofJobs(e *gavelv1.Explanation) bool {
	return strings.HasPrefix(e.Invocation, display.JobsPrefix)
}

// jobAdvice returns the lines that say how a job could have been saved a run with this cause.
func jobAdvice(c *gavelv1.Cause) (lines []string) {
	switch {
	case c.CacheMiss == OtherAccount:
		return []string{"Only the CI jobs of one rule share results. They must use a private pool under rules 13, and not be isolated."}
	case c.CacheMiss != "":
		return nil
	case c.Reason == Same:
		return []string{"The earlier result was not checked well enough, the workers' tools have changed, or the job did not ask the cache."}
	}
	ofCommit := func(x *gavelv1.Change) bool {
		return isGitSetting(x.Kind, x.Name) || x.Kind == Variable && comesFromCommit(x.Kind, x.Name)
	}
	isFile := func(x *gavelv1.Change) bool { return x.Kind == File }
	if slices.ContainsFunc(c.Changes, func(x *gavelv1.Change) bool { return !ofCommit(x) && !isFile(x) }) {
		return nil // the job itself has changed, so no field would have helped
	}
	if slices.ContainsFunc(c.Changes, ofCommit) {
		lines = append(lines, "If a job does not need the commit, give it git = false in gavel.toml.")
	}
	if slices.ContainsFunc(c.Changes, isFile) {
		lines = append(lines, "If a job does not read such files, leave them out of its inputs = [...] in gavel.toml.")
	}
	return lines
}
