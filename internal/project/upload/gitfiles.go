package upload

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"strings"

	"gavel/api/refusal"
	"gavel/cas"
	"gavel/cas/tree"
	"gavel/internal/base/atomicdir"
	"gavel/internal/display/words"
	"gavel/internal/farmdir"
	"gavel/internal/project/safegitconfig"
)

// maxGitConfigBytes limits the size of a git configuration file. A configuration with 10,000 branches has 1 MB.
const maxGitConfigBytes = 16 << 20

// gitFiles keeps git's credentials out of the inputs. The only git directories among them are those that a project
// tracks, and those of an upload that must stay unchanged. It omits any file that is a git configuration or credential store
// with credentials, or that a configuration includes. It never modifies the user's files, and writes
// replacements to a temporary directory.
type gitFiles struct {
	*selection
	// exact says that the inputs must equal the directory. Credentials then cause an error, because they cannot be removed.
	exact bool

	places   map[string]repoLocation    // by directory
	indexes  map[string]map[string]bool // the files that git tracks, by work tree
	configs  map[string][]byte          // what is needed of each configuration; absent if it is not understood
	included map[string]bool            // files that a configuration includes
	stores   map[string]bool            // files from which a configuration takes credentials
	refused  []string
}

// withoutGitCredentials returns the scanned entries without git's credentials.
func (s *selection) withoutGitCredentials(entries []tree.Entry, exact bool) ([]tree.Entry, error) {
	if err := s.findTop(); err != nil {
		return nil, err
	}
	g := &gitFiles{
		selection: s, exact: exact, places: map[string]repoLocation{}, indexes: map[string]map[string]bool{},
		configs: map[string][]byte{}, included: map[string]bool{}, stores: map[string]bool{},
	}
	g.readConfigs(entries)
	kept := entries[:0]
	for _, e := range entries {
		if e.Type != tree.Dir {
			content, v := g.classify(e)
			if v == omitted {
				continue
			}
			if v == replaced {
				if err := s.substitute(&e, content); err != nil {
					return nil, refusal.Unsubmitted(fmt.Errorf("writing a copy of %s without credentials: %w", e.Path, err))
				}
			}
		}
		kept = append(kept, e)
	}
	switch {
	case len(g.refused) == 0:
		return kept, nil
	case exact:
		return nil, refusal.Because(fmt.Errorf("there are credentials for git in %s, and gavel cannot strip them, because this build needs every file unchanged. Nothing was submitted. Remove the credentials, and replace them if they were committed", words.Paths(g.refused)))
	}
	return nil, refusal.Because(fmt.Errorf("credentials for git are committed in %s, so the repository's history has them too. Nothing was submitted. Replace the credentials and remove them from the file. If they are dummy values for a test, add this line to %s: !/%s",
		words.Paths(g.refused), IgnoreName, pathOr(g.refused[0], "PATH")))
}

func isConfig(inGitDir string) bool { return inGitDir == "config" || inGitDir == "config.worktree" }

// readConfigs reads every git configuration that can refer to a file of the upload: those among the entries, and those
// of the repositories that contain the directory.
func (g *gitFiles) readConfigs(entries []tree.Entry) {
	for dir := g.top; ; dir = filepath.Dir(dir) {
		g.readConfig(filepath.Join(dir, gitDirectory, "config"), dir)
		if dir == filepath.Dir(dir) {
			break
		}
	}
	for _, dir := range g.clones {
		g.readConfig(filepath.Join(g.top, dir, gitDirectory, "config"), filepath.Join(g.top, dir))
	}
	for _, dir := range g.bare {
		g.readConfig(filepath.Join(g.top, dir, "config"), filepath.Join(g.top, dir))
	}
	for _, e := range entries {
		if e.Type == tree.Dir || !isConfig(g.inGitDir(e.Path)) && !g.gitLike[e.Path] && !safegitconfig.Named(e.Path) {
			continue
		}
		if settings, ok := g.readConfig(filepath.Join(g.top, e.Path), filepath.Join(g.top, g.locationOf(path.Dir(e.Path)).workTree)); ok {
			g.configs[e.Path] = safegitconfig.Needed(settings)
		}
	}
}

// readConfig returns the settings of a git configuration file, plus the settings of the uploaded files that it includes
// unconditionally. It records the included files and the credential files that the settings name. workTree is the
// directory in which git runs.
func (g *gitFiles) readConfig(file, workTree string) (settings []safegitconfig.Setting, ok bool) {
	seen := map[string]bool{} // files can include each other
	var read func(file string) ([]safegitconfig.Setting, bool)
	read = func(file string) (all []safegitconfig.Setting, ok bool) {
		real, err := filepath.EvalSymlinks(file)
		if err != nil || seen[real] {
			return nil, false
		}
		seen[real] = true
		content := readSmall(real)
		own, err := safegitconfig.Parse(content)
		if err != nil {
			own = safegitconfig.PossibleIncludes(content)
		}
		for _, s := range own {
			all = append(all, s)
			if p, inside := g.locate(s.SecretFile(), workTree); inside {
				g.stores[p] = true
			}
			name, always := s.Included()
			if name == "" {
				continue
			}
			p, inside := g.locate(name, filepath.Dir(file))
			if inside {
				g.included[p] = true
			}
			more, _ := read(absolutePath(name, filepath.Dir(file)))
			if inside && always {
				all = append(all, more...)
			}
		}
		return all, err == nil
	}
	if p, inside := g.locate(file, ""); inside && filepath.Join(g.top, p) != file {
		g.included[p] = true // the configuration is a link to it
	}
	return read(file)
}

// unreadable is the placeholder content for a file that cannot be read. It does not parse as a git configuration.
var unreadable = []byte("?")

// readSmall returns the content of a regular file, or the placeholder `unreadable` if the file cannot be read.
func readSmall(file string) []byte {
	if info, err := os.Stat(file); err != nil || !info.Mode().IsRegular() {
		return unreadable // opening a pipe would wait
	}
	content, err := farmdir.ReadFile(file, maxGitConfigBytes)
	if err != nil {
		return unreadable
	}
	return content
}

// absolutePath returns the absolute path of a file that a git configuration names. A relative name is resolved against
// `from`.
func absolutePath(name, from string) string {
	if rest, ok := strings.CutPrefix(name, "~/"); ok {
		home, _ := os.UserHomeDir() // git on Windows takes it if HOME is not set
		return cmp.Or(os.Getenv("HOME"), home) + "/" + rest
	}
	if filepath.IsAbs(name) {
		return name
	}
	return from + "/" + name // not joined, because ".." after a link means the parent of the link's target
}

// locate returns the path, relative to the upload's root, of a file that a git configuration names. inside is false if
// the file is not in the upload.
func (g *gitFiles) locate(name, from string) (p string, inside bool) {
	if name == "" {
		return "", false
	}
	real, err := filepath.EvalSymlinks(absolutePath(name, from))
	if err == nil {
		p, err = filepath.Rel(g.top, real)
	}
	return filepath.ToSlash(p), err == nil && filepath.IsLocal(p)
}

// disposition says whether a file is uploaded unchanged, replaced, or omitted.
type disposition int

const (
	asItIs disposition = iota
	replaced
	omitted
)

// classify decides whether a file or a symlink is uploaded unchanged, replaced or omitted, and records the reason for the
// user. content is the replacement, if there is one.
func (g *gitFiles) classify(e tree.Entry) (content []byte, v disposition) {
	p, inside := e.Path, g.inGitDir(e.Path)
	named := g.included[p] || g.stores[p]
	switch {
	case gitData.MatchString(inside) && path.Base(p) != "http-alternates" && !named:
		return nil, asItIs
	case inside == "" && (e.Type != tree.File || !named && !g.gitLike[p] && !safegitconfig.Named(p)):
		return nil, asItIs
	}
	local := readSmall(filepath.Join(g.top, p))
	found := safegitconfig.In(local)
	if g.stores[p] {
		found = safegitconfig.Found
	}
	// A project's own files, such as a repository for its tests, stay as they are. Otherwise git
	// describe --dirty would see a change.
	if g.exact || g.tracks(p) && (found == safegitconfig.None || g.committed(p, local)) {
		if found == safegitconfig.Found && !g.levels[path.Dir(p)].ours.Asked(p) || found != safegitconfig.None && underDotGit(p) {
			g.refused = append(g.refused, p)
		}
		return nil, asItIs
	}
	needed, understood := g.configs[p]
	switch {
	case found != safegitconfig.None:
		g.credentials = append(g.credentials, p)
	case isConfig(inside) && !understood:
	case inside == "" && !named:
		if _, err := safegitconfig.Parse(local); err == nil || !safegitconfig.Named(p) {
			return nil, asItIs
		}
		g.unclear = append(g.unclear, p)
	case inside == "":
		g.unneeded = append(g.unneeded, p)
	}
	switch {
	case isConfig(inside) && !understood:
		g.unclear = append(g.unclear, p)
	case isConfig(inside), path.Base(p) == ".gitmodules" && understood:
		return needed, replaced
	}
	return nil, omitted
}

// tracks reports whether the repository that contains the file p tracks it.
func (g *gitFiles) tracks(p string) bool {
	if underDotGit(p) {
		return false
	}
	dir := g.locationOf(path.Dir(p)).workTree
	if _, asked := g.indexes[dir]; !asked {
		g.indexes[dir] = trackedIn(filepath.Join(g.top, dir))
	}
	return g.indexes[dir][below(dir, p)]
}

// committed reports whether the checked-out commit has a file with this content.
func (g *gitFiles) committed(p string, content []byte) bool {
	dir := g.locationOf(path.Dir(p)).workTree
	blob, err := askGit(filepath.Join(g.top, dir), "cat-file", "blob", "HEAD:./"+below(dir, p))
	lines := func(text []byte) []byte { return bytes.ReplaceAll(text, []byte("\r\n"), []byte("\n")) }
	return err == nil && bytes.Equal(lines(blob), lines(content))
}

func (s *selection) makeTemporary() (err error) {
	if s.temporary == "" {
		s.temporary, err = atomicdir.Scratch("gavel-git")
	}
	return err
}

// substitute arranges for e to be uploaded as a file with the given content. It writes the content to a temporary file.
func (s *selection) substitute(e *tree.Entry, content []byte) error {
	if err := s.makeTemporary(); err != nil {
		return err
	}
	f, err := os.CreateTemp(s.temporary, "")
	if err != nil {
		return err
	}
	_, err = f.Write(content)
	e.Type, e.Target, e.Digest = tree.File, "", cas.Of(content)
	s.replace(e.Path, tree.Instead{File: f.Name()})
	return errors.Join(err, f.Close())
}
