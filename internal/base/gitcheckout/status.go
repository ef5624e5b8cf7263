package gitcheckout

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// Status returns the lines of git status --porcelain with more arguments. It runs no filter, so it cannot tell whether
// a file that has a filter was edited, and does not list such a file as modified.
func Status(ctx context.Context, dir string, args ...string) ([]string, error) {
	return (&repository{dir: dir}).status(ctx, args)
}

func (r *repository) status(ctx context.Context, args []string) ([]string, error) {
	if err := r.open(ctx); err != nil {
		return nil, err
	}
	var off, pathspecs []string
	for name := range r.config {
		driver, isFilter := strings.CutPrefix(name, "filter.")
		if !isFilter {
			continue
		}
		if strings.Contains(name, "=") { // -c would cut the name there
			return nil, fmt.Errorf("the setting %q of the checkout %s cannot be turned off", name, r.dir)
		}
		off = append(off, "-c", name+"=")
		pathspecs = append(pathspecs, ":(attr:filter="+driver[:max(0, strings.LastIndex(driver, "."))]+")")
	}
	// Git must not enter submodules, because they have filters of their own.
	out, err := r.git(ctx, "", slices.Concat(off, []string{"status", "--porcelain", "--ignore-submodules=dirty"}, args)...)
	if err != nil {
		return nil, err
	}
	filtered := map[string]bool{}
	if len(pathspecs) > 0 {
		// Git refuses a pathspec with an unusual name of a filter. The files then count as modified.
		files, _ := r.git(ctx, "", append([]string{"ls-files", "--full-name", "--"}, pathspecs...)...)
		for p := range strings.Lines(files) {
			filtered[strings.Trim(p, "\"\n")] = true
		}
	}
	var lines []string
	for line := range strings.Lines(out) {
		if p, modified := strings.CutPrefix(line, " M "); !modified || !filtered[strings.Trim(p, "\"\n")] {
			lines = append(lines, strings.TrimSuffix(line, "\n"))
		}
	}
	for _, e := range r.index {
		line, dir := " M "+r.prefix+e.path, filepath.Join(r.dir, filepath.FromSlash(e.path))
		if e.mode != modeSubmodule || !isRepository(dir) || slices.Contains(lines, line) {
			continue
		}
		if changes, err := (&repository{dir: dir, at: e.path + "/"}).status(ctx, nil); err != nil || len(changes) > 0 {
			lines = append([]string{line}, lines...) // git lists changes before untracked files
		}
	}
	return lines, nil
}

// isRepository reports whether dir is a directory, and not a link, with a .git.
func isRepository(dir string) bool {
	info, err := os.Lstat(dir)
	return err == nil && info.IsDir() && hasGit(dir)
}
