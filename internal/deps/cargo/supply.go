package cargo

import (
	"context"
	"fmt"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"strings"

	"gavel/internal/deps/fetch"
)

// supply decides how the crates of one lock file get into the build, from the user's and the project's cargo settings.
type supply struct {
	*reader
	user    *settings // which count here
	project *settings // which count in the build too
}

// add adds crates that are all from the same source.
func (s *supply) add(ctx context.Context, crates []*crate) error {
	from := crates[0].from
	if !s.web.ByContent() { // a release's reader has other settings, so only the project can name its registries
		s.build.addRegistryNames(s.user, s.project, from)
	}
	inBuild, err := s.project.route(from)
	if err != nil {
		return err
	}
	if end := inBuild.end; (end.kind == directory || end.kind == localRegistry) && below(end.at, s.root) {
		return s.checkVendored(end)
	}
	if crates[0].unused {
		return fmt.Errorf("the crate is an unused patch, but cargo still reads it from %s: remove the crate from [patch] in Cargo.toml, run `cargo fetch`, and submit again", from)
	}
	here, err := s.user.route(from)
	if err != nil {
		return err
	}
	k := localRegistry
	switch here.end.kind {
	case "":
		last := here.names[len(here.names)-1]
		return fmt.Errorf("cargo's settings replace the crate's registry with the undefined source %s: add [source.%s]", last, last)
	case git:
		return s.addGitCrates(crates)
	case directory:
		if s.web.Release != nil {
			return fmt.Errorf("your cargo settings take the crate from the directory %s, but a release needs the registry's own file: set CARGO_HOME to an empty directory", here.end.at)
		}
		k = directory
	}
	replica, err := s.build.replaceSource(crates[0], s.project, inBuild, k)
	if err != nil {
		return err
	}
	if k == directory {
		return s.addUnpacked(here.end.at, crates, replica)
	}
	return s.addArchives(ctx, here.end, crates, replica)
}

// addGitCrates adds crates from a git repository, and configures cargo to fetch them with the git program. Cargo gets such
// crates only by fetching, which it refuses in offline mode. Only the git program reads the settings that redirect a
// fetch to the build's local repository.
func (s *supply) addGitCrates(crates []*crate) error {
	for _, c := range crates {
		commit, err := fetch.ParseCommit(c.source)
		if err != nil {
			return err
		}
		commit.Package, _, _ = strings.Cut(c.url(), "?")
		commit.Label, commit.Lock = c.label(), c.lock
		s.commits = append(s.commits, commit)
	}
	s.build.settings.Net.Offline, s.build.settings.Net.ByGit = false, true
	return nil
}

// checkVendored checks that the project contains the directory from which its settings take crates, as after cargo vendor.
func (s *supply) checkVendored(at source) error {
	name, err := filepath.Rel(s.root, at.at)
	if err != nil {
		return err
	}
	if _, err := os.Stat(at.at); err == nil {
		s.note("the crates in %s are part of the project, so nothing is downloaded for them", name)
		return nil
	}
	how := "cargo vendor --locked " + name
	if at.kind == localRegistry {
		how = "cargo local-registry --sync Cargo.lock " + name
	}
	return fmt.Errorf("the project's cargo settings say that the crate is in %s, which does not exist: run `%s`", name, how)
}

// addArchives adds crates as .crate archives, the form in which registries serve them.
func (s *supply) addArchives(ctx context.Context, at source, crates []*crate, to *replica) error {
	var files []*fetch.File
	for _, c := range crates {
		name := c.stem() + ".crate"
		f := &fetch.File{
			Package: c.url(), Label: c.label(), Name: name, Lock: c.lock,
			Sums: []fetch.Sum{c.sum}, Place: path.Join(to.dir(), name),
		}
		for _, dir := range s.caches {
			f.Local = append(f.Local, filepath.Join(dir, name))
		}
		added, err := to.add(f, c)
		if err != nil {
			return err
		}
		if added {
			files = append(files, f)
		}
	}
	s.files = append(s.files, files...)
	return s.setDownloadSources(ctx, at, files, to)
}

// setDownloadSources sets the URLs from which the files are downloaded if they are not on this machine.
func (s *supply) setDownloadSources(ctx context.Context, at source, files []*fetch.File, of *replica) error {
	switch {
	case at.kind == localRegistry:
		for _, f := range files {
			f.From = []fetch.Source{{URL: (&url.URL{Scheme: "file", Path: filepath.Join(at.at, f.Name)}).String()}}
		}
		return nil
	case at.kind == gitIndex && at != cratesIO:
		for _, f := range files {
			f.Otherwise = func(context.Context) (string, error) {
				return "", fmt.Errorf("the index of the registry %s is a git repository, which only cargo can read: run `cargo fetch --locked` in the project and submit again; gavel then uses cargo's cache", at)
			}
		}
		return nil
	}
	if at != cratesIO {
		// Files without a source are only looked for on this machine. If all are here, the
		// registry need not be in reach.
		if _, err := s.web.Fetch(ctx, files, nil); err == nil {
			return nil
		}
	}
	from, err := s.user.queryDownloads(ctx, s.web, at)
	if err != nil {
		return fmt.Errorf("querying the crate's registry %s: %w", at, err)
	}
	for _, f := range files {
		f.From = []fetch.Source{from.sourceOf(of.crates[f])}
	}
	return nil
}
