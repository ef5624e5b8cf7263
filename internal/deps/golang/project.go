package golang

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"

	"golang.org/x/mod/modfile"
	"golang.org/x/mod/module"
	"golang.org/x/mod/semver"

	"gavel/internal/base/userinput"
	"gavel/internal/deps/locktext"
)

// sumFile holds the entries of a go.sum, and the requirements of the go.mod in the same directory.
type sumFile struct {
	name    string // of the lock file, in the project
	entries []entry
	// selected maps each module to the version that go.mod selects. It is nil if go.mod does not list all modules, as
	// before Go 1.17 and in workspaces.
	selected map[string]string
	replaces []*modfile.Replace
}

// project reads the module files of a Go project, and collects notes for the user.
type project struct {
	dir   string
	notes []string
	// release is true when fetching for a release. The user's GOWORK is then ignored, and only the project's own checksums
	// are used.
	release bool
}

// read returns a text file, or nil if it does not exist.
func (p *project) read(name string, limit int64) ([]byte, error) {
	f, err := os.Open(filepath.Join(p.dir, filepath.FromSlash(name)))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("reading %s: %w", name, err)
	}
	defer f.Close()
	raw, err := io.ReadAll(io.LimitReader(f, limit+1))
	if err == nil && int64(len(raw)) > limit {
		err = fmt.Errorf("the file is larger than %d bytes", limit)
	}
	if err == nil {
		raw, err = userinput.Text(raw)
	}
	if err == nil {
		err = locktext.CheckItems(raw, locktext.MaxItems)
	}
	if err != nil {
		return nil, fmt.Errorf("reading %s: %w", name, err)
	}
	if raw == nil {
		raw = []byte{}
	}
	return raw, nil
}

func (p *project) exists(name string) bool {
	_, err := os.Stat(filepath.Join(p.dir, filepath.FromSlash(name)))
	return err == nil
}

// readLocks reads the checksums of the named modules or workspaces. Each name may be a go.sum, go.mod, go.work or
// go.work.sum.
func (p *project) readLocks(ctx context.Context, names []string) ([]sumFile, error) {
	var out []sumFile
	done := map[string]bool{}
	for _, name := range names {
		dir := path.Dir(name)
		if done[dir] {
			continue
		}
		done[dir] = true
		var found []sumFile
		var err error
		if p.exists(path.Join(dir, "go.work")) && (p.release || os.Getenv("GOWORK") != "off") {
			found, err = p.readWorkspace(ctx, dir)
		} else {
			found, err = p.readModule(dir, name)
		}
		if err != nil {
			return nil, err
		}
		out = append(out, found...)
	}
	return out, nil
}

// vendored reports whether the go command takes the modules of dir from its vendor directory.
func (p *project) vendored(dir string) bool {
	if !p.exists(path.Join(dir, "vendor", "modules.txt")) {
		return false
	}
	p.notes = append(p.notes, fmt.Sprintf("%s has the modules already, so none is downloaded", path.Join(dir, "vendor")))
	return true
}

// readModule reads the go.sum and go.mod of the module in dir.
func (p *project) readModule(dir, given string) ([]sumFile, error) {
	if p.vendored(dir) {
		return nil, nil
	}
	name := path.Join(dir, "go.sum")
	text, err := p.read(name, maxLockBytes)
	if err != nil {
		return nil, err
	}
	mod, err := p.mod(path.Join(dir, "go.mod"))
	if err != nil {
		return nil, err
	}
	switch {
	case text == nil && mod == nil:
		return nil, fmt.Errorf("%s does not exist", given)
	case text == nil && len(mod.Require) > 0:
		return nil, fmt.Errorf("%s is missing, so the modules cannot be checked: run go mod tidy", name)
	}
	l := sumFile{name: name}
	if l.entries, err = parseSum(name, text); err != nil {
		return nil, err
	}
	if mod != nil {
		l.replaces = mod.Replace
	}
	if mod != nil && mod.Go != nil && semver.Compare("v"+mod.Go.Version, "v1.17") >= 0 {
		l.selected = selectedVersions(mod)
	}
	return []sumFile{l}, nil
}

func (p *project) mod(name string) (*modfile.File, error) {
	text, err := p.read(name, maxModBytes)
	if err != nil || text == nil {
		return nil, err
	}
	f, err := modfile.Parse(name, text, nil)
	if err != nil { // a later Go may have directives that are unknown here
		return modfile.ParseLax(name, text, nil)
	}
	return f, nil
}

// selectedVersions returns the module versions that a go.mod selects, after applying its replacements. Since Go 1.17, a go.mod
// lists every module that provides a package of the build.
func selectedVersions(f *modfile.File) map[string]string {
	replaced := map[module.Version]module.Version{}
	for _, r := range f.Replace {
		replaced[r.Old] = r.New
	}
	out := map[string]string{}
	for _, r := range f.Require {
		v, ok := replaced[r.Mod]
		if !ok {
			if v, ok = replaced[module.Version{Path: r.Mod.Path}]; !ok {
				v = r.Mod
			}
		}
		if v.Version != "" && semver.Compare(v.Version, out[v.Path]) > 0 { // else it is a directory
			out[v.Path] = v.Version
		}
	}
	return out
}

// readWorkspace reads the checksum files of a go.work and of all modules that it uses.
func (p *project) readWorkspace(ctx context.Context, dir string) ([]sumFile, error) {
	if p.vendored(dir) {
		return nil, nil
	}
	name := path.Join(dir, "go.work")
	text, err := p.read(name, maxModBytes)
	if err != nil {
		return nil, err
	}
	work, err := modfile.ParseWork(name, text, nil)
	if err != nil {
		return nil, err
	}
	if len(work.Use) > maxUsed {
		return nil, fmt.Errorf("%s uses %d modules, but gavel reads at most %d", name, len(work.Use), maxUsed)
	}
	sums := []string{path.Join(dir, "go.work.sum")}
	for _, u := range work.Use {
		used := path.Join(dir, filepath.ToSlash(u.Path))
		if filepath.IsAbs(u.Path) || !filepath.IsLocal(used) {
			p.notes = append(p.notes, fmt.Sprintf("%s uses %s, which is outside of the directory to build", name, u.Path))
			continue
		}
		sums = append(sums, path.Join(used, "go.sum"))
	}
	var out []sumFile
	for i, sum := range sums {
		text, err := p.read(sum, maxLockBytes)
		if err == nil && i == 0 && !p.release {
			text, err = p.completeSum(ctx, dir, work, text)
		}
		if err != nil {
			return nil, err
		}
		l := sumFile{name: sum, replaces: work.Replace}
		if l.entries, err = parseSum(sum, text); err != nil {
			return nil, err
		}
		out = append(out, l)
	}
	return out, nil
}

// isNeeded reports whether compiling the project's own packages can need a go.sum entry. That is so for every go.mod
// file, and for each selected module. A go.sum also lists modules that only the tests of dependencies import, and may
// still list earlier versions.
func (l *sumFile) isNeeded(e entry) bool {
	if e.mod || l.selected == nil {
		return true
	}
	version, ok := l.selected[e.Path]
	return ok && semver.Compare(e.Version.Version, version) >= 0
}

// purl returns a module's package URL, in which the module path is in lower case.
func purl(v module.Version) string {
	return "pkg:golang/" + strings.ToLower(v.Path) + "@" + strings.ReplaceAll(v.Version, "+", "%2B")
}
