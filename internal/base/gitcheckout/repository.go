package gitcheckout

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"runtime"
	"slices"
	"strconv"
	"strings"
)

// repository is the part of one work tree that lies in a Checkout.
type repository struct {
	dir    string // on this machine
	at     string // in the Checkout: empty, or with a slash at its end
	prefix string // of dir in its work tree, in the same form
	commit string
	index  []indexed // sorted by path, relative to dir
	config map[string]string
	bare   bool // dir is a git directory
}

func (r *repository) command(ctx context.Context, args ...string) *exec.Cmd {
	if r.bare {
		args = append([]string{"--git-dir=."}, args...) // or git might go on to a repository above
	}
	return Git(ctx, r.dir, args...)
}

// git runs a command of Git, and returns its output.
func (r *repository) git(ctx context.Context, input string, args ...string) (string, error) {
	c := r.command(ctx, args...)
	var says strings.Builder
	c.Stdin, c.Stderr = strings.NewReader(input), &says
	out, err := c.Output()
	switch {
	case err == nil:
		return string(out), nil
	case ctx.Err() != nil:
		return "", ctx.Err()
	case errors.Is(err, exec.ErrNotFound):
		return "", fmt.Errorf("git is needed to read the checkout %s: install git", r.dir)
	}
	if err := ForeignOwner(r.dir, says.String()); err != nil {
		return "", err
	}
	return "", fmt.Errorf("git cannot read the checkout %s: %q", r.dir, cmp.Or(strings.Join(strings.Fields(says.String()), " "), err.Error()))
}

// list runs a command whose records end with NUL.
func (r *repository) list(ctx context.Context, args ...string) ([]string, error) {
	out, err := r.git(ctx, "", args...)
	return strings.FieldsFunc(out, func(c rune) bool { return c == 0 }), err
}

// open reads the repository's HEAD, settings and index.
func (r *repository) open(ctx context.Context) error {
	out, err := r.git(ctx, "", "rev-parse", "--show-prefix", "--revs-only", "HEAD^{commit}") // prints no id before the first commit
	if err != nil {
		return err
	}
	r.prefix, r.commit, _ = strings.Cut(strings.TrimSuffix(out, "\n"), "\n")
	if r.at != "" && r.prefix != "" { // git went on to the repository above
		return fmt.Errorf("the .git in %s is not a repository: remove it, or check the submodule out again", r.dir)
	}
	settings, err := r.list(ctx, "config", "-z", "--list")
	if err != nil {
		return err
	}
	r.config = map[string]string{}
	for _, s := range settings {
		name, value, given := strings.Cut(s, "\n")
		r.config[name] = strings.ToLower(value)
		if !given {
			r.config[name] = "true"
		}
	}
	entries, err := r.list(ctx, "ls-files", "-z", "--stage", "-t")
	for _, line := range entries {
		about, p, _ := strings.Cut(line, "\t")
		fields := strings.Fields(about) // tag, mode, id, stage
		if len(fields) != 4 {
			return fmt.Errorf("git's file list for %s has the malformed line %q", r.dir, line)
		}
		mode, err := strconv.ParseUint(fields[1], 8, 32)
		if err != nil {
			return fmt.Errorf("git's file list for %s has the malformed line %q", r.dir, line)
		}
		if n := len(r.index); n == 0 || r.index[n-1].path != p { // a conflict has several stages
			r.index = append(r.index, indexed{path: p, id: fields[2], mode: uint32(mode), sparse: fields[0] == "S"})
		}
	}
	return err
}

// setting returns a boolean of git's configuration.
func (r *repository) setting(name string, otherwise bool) bool {
	value, set := r.config[name]
	if !set {
		return otherwise
	}
	return slices.Contains([]string{"true", "yes", "on", "1"}, value)
}

// crlfFiles returns the files that have CRLF because of core.autocrlf or core.eol. Git reads every
// file to answer, so it is asked only if one of these settings is in force.
func (r *repository) crlfFiles(ctx context.Context) (map[string]bool, error) {
	all, eol := r.setting("core.autocrlf", false), r.config["core.eol"]
	if !all && eol != "crlf" && (runtime.GOOS != "windows" || eol == "lf") {
		return nil, nil
	}
	lines, err := r.list(ctx, "ls-files", "-z", "--eol")
	files := map[string]bool{}
	for _, line := range lines {
		about, p, _ := strings.Cut(line, "\t")
		ends, attribute, _ := strings.Cut(about, "attr/")
		attribute = strings.TrimSpace(attribute)
		files[p] = slices.Equal(strings.Fields(ends), []string{"i/lf", "w/crlf"}) &&
			(attribute == "text" || attribute == "text=auto" || attribute == "" && all)
	}
	return files, err
}
