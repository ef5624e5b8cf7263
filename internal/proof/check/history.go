//go:build !js

package check

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"

	"gavel/internal/base/gitcheckout"
	"gavel/internal/base/lazyregexp"
	"gavel/verify/gitsource"
)

// describedID matches the end of the output of git describe for a commit after a tag.
var describedID = lazyregexp.New(`-[0-9]+-g([0-9a-f]{7,64})$`)

// historyOf returns the functions that ask the clone in the directory top about a commit.
func historyOf(ctx context.Context, top, commit string) history {
	ask := func(args ...string) (string, error) {
		out, err := gitcheckout.Git(ctx, top, args...).Output()
		if err != nil {
			return "", fmt.Errorf("git %s fails in the clone: %w", args[0], err)
		}
		return strings.TrimSpace(string(out)), nil
	}
	today := sync.OnceValues(func() (string, error) { return ask("describe", "--tags", "--always", "--abbrev=7", commit) })
	return history{
		seconds: sync.OnceValues(func() (string, error) {
			out, err := ask("rev-list", "--no-walk", "--timestamp", commit)
			seconds, _, _ := strings.Cut(out, " ")
			return seconds, err
		}),
		hasTag: func(tag string) bool {
			tags, _ := ask("tag", "--points-at", commit) // a clone that cannot tell has no such tag
			return slices.Contains(strings.Fields(tags), tag)
		},
		describe: func(had string) (string, error) {
			usual, err := today()
			if usual == had || len(had) >= 7 && strings.HasPrefix(commit, had) {
				return had, err
			}
			tag, digits := had, 7
			if end := describedID.FindStringSubmatch(had); end != nil {
				tag, digits = strings.TrimSuffix(had, end[0]), len(end[1])
			}
			if alone, _ := ask("describe", "--tags", fmt.Sprint("--abbrev=", digits), "--match="+tag, commit); alone == had && had != "" {
				return had, err
			}
			return usual, err
		},
	}
}

// reaches reports whether HEAD or a reference of the clone reaches a commit. The stash does not count.
func reaches(ctx context.Context, clone, commit string) (bool, error) {
	unreached, err := gitcheckout.Git(ctx, clone, "rev-list", "--max-count=1", commit, "--not", "--exclude=refs/stash", "--all", "--").Output()
	if err != nil {
		if _, err := gitsource.At(ctx, clone, "HEAD"); err != nil { // it says why the directory is no clone
			return false, err
		}
		return false, fmt.Errorf("%w: %s has no commit %s: run git fetch", gitsource.ErrRepository, clone, commit)
	}
	return len(unreached) == 0, nil
}

// headOf returns the commit that a clone has checked out, or "".
func headOf(ctx context.Context, clone string) string {
	out, _ := gitcheckout.Git(ctx, clone, "rev-parse", "--verify", "--quiet", "HEAD").Output() // a bare clone may have none
	return strings.TrimSpace(string(out))
}
