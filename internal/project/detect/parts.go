package detect

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"gavel/api/refusal"
	"gavel/cas/tree/ignore"
	"gavel/internal/base/lazyregexp"
	"gavel/internal/base/packagelocks"
	"gavel/internal/display/words"
	"gavel/internal/project/jobfile"
)

// This file finds the parts of a repository: the directories that have a build of their own.

// Repository describes how a directory and the parts below it are built.
type Repository struct {
	// Parts has at least one project. Their fields File, Others and Unignored are relative to the top directory.
	Parts   []*Project
	LeftOut []Omission
	// Version is the version that a release's tag must have, or "" if the manifests do not show one.
	Version string
}

// LookAll detects the project in dir as Look does, and the parts below it. outputs are those of the project in dir.
func LookAll(dir string, outputs ...string) (*Repository, error) {
	root, err := openProject(dir)
	if err != nil {
		return nil, err
	}
	defer root.Close()
	s := &partSearch{tree: &tree{files: root.FS()}, outputs: outputs, texts: map[string]string{}}
	s.visit(".", nil, nil)
	if s.dirs > maxDirs {
		s.leave(".", fmt.Sprintf("only the first %d directories were searched for parts", maxDirs))
	}
	if err := s.settleTop(); err != nil {
		return nil, refusal.Because(err)
	}
	s.nameParts()
	locked := slices.ContainsFunc(s.list("."), func(e fs.DirEntry) bool { return packagelocks.Is(e.Name()) })
	for _, p := range s.Parts {
		if p.Dir != "." {
			p.belowLocks = locked
			p.copySharedFiles(s.tree)
			p.findLocks(filepath.Join(dir, p.Dir))
		}
	}
	s.separateFiles()
	for _, p := range s.Parts {
		p.describeFromTop()
	}
	s.keepWithinLimits()
	s.markOwnVersions()
	return &s.Repository, nil
}

func openProject(dir string) (*os.Root, error) {
	root, err := os.OpenRoot(dir) // so that no link leads to files that are not uploaded
	if errors.Is(err, fs.ErrNotExist) {
		return nil, refusal.Because(fmt.Errorf("there is no directory %s", dir))
	}
	if err != nil {
		return nil, refusal.Because(fmt.Errorf("reading the project: %w", err))
	}
	return root, nil
}

// partSearch walks a repository from its top.
type partSearch struct {
	*tree
	Repository
	outputs []string
	top     *Project          // nil if the top has no build system
	topErr  error             // says why the top cannot be built
	texts   map[string]string // see buildText
	// topBuildsMore says that a directory is no part, because the top builds it.
	topBuildsMore bool
}

// unknownSystems maps the files of build systems that gavel does not know to their names. A key that begins with a dot
// is an ending.
var unknownSystems = map[string]string{
	"Gemfile": "Ruby", ".gemspec": "Ruby", "composer.json": "PHP", "mix.exs": "Elixir", "rebar.config": "Erlang", "Package.swift": "Swift",
	"pubspec.yaml": "Dart", "build.zig": "Zig", "build.sbt": "sbt", "build.xml": "Ant", "project.clj": "Clojure", "deps.edn": "Clojure",
	".csproj": ".NET", ".fsproj": ".NET", ".sln": ".NET", ".cabal": "Haskell", "stack.yaml": "Haskell", "dune-project": "OCaml",
	"Makefile.PL": "Perl", "Build.PL": "Perl", "cpanfile": "Perl", ".rockspec": "Lua", "Project.toml": "Julia", "DESCRIPTION": "R", ".nimble": "Nim",
	"deno.json": "Deno", "dub.json": "D", "shard.yml": "Crystal", "SConstruct": "SCons", ".xcodeproj": "Xcode",
}

// systemsOf returns whether a directory has a file of a known build system, and the name of an unknown one.
func systemsOf(entries []fs.DirEntry) (known bool, unknown string) {
	for _, e := range entries {
		known = known || slices.ContainsFunc(kinds, func(k kind) bool { return slices.Contains(k.files, e.Name()) })
		for _, key := range []string{e.Name(), path.Ext(e.Name())} {
			if unknown == "" {
				unknown = unknownSystems[key]
			}
		}
	}
	return known, unknown
}

// visit searches dir and the directories below it. above lists the projects around dir.
func (s *partSearch) visit(dir string, rules *ignore.Rules, above []*Project) {
	if s.dirs++; s.dirs > maxDirs {
		return
	}
	entries := s.list(dir)
	known, unknown := systemsOf(entries)
	var p *Project
	if dir == "." {
		s.top = choose(s.files, dir, nil)
		p, s.topErr = s.top, s.top.finish(s.files, s.outputs)
	} else if known {
		if p = s.projectIn(dir, above); p == nil && unknown == "" {
			s.leaveUncalled(dir, above)
			s.topBuildsMore = s.topBuildsMore || len(above) == 1
		}
	}
	if unknown != "" && (p == nil || dir != "." && p.onlyCalls()) {
		s.leave(dir, "gavel does not know the builds of "+unknown)
		if dir != "." {
			return
		}
	}
	if !known && len(above) == 0 && dir != "." && slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return testName.MatchString(e.Name()) }) {
		s.leave(dir, "tests, but no file that says how they are built")
	}
	if p != nil && dir != "." {
		s.consider(p, above)
	}
	if p != nil {
		above = append(slices.Clip(above), p)
	}
	for _, file := range []string{".gitignore", ".gavelignore"} {
		rules = rules.Below(dir, ignore.Parse([]byte((&tree{files: s.files}).text(path.Join(dir, file)))))
	}
	for _, e := range entries {
		below := path.Join(dir, e.Name())
		if !e.IsDir() || !isSearched(e.Name()) || rules.Ignored(below, true) || s.isFile(below+"/pyvenv.cfg") {
			continue
		}
		if s.asideOf(below) == "" {
			s.visit(below, rules, above)
		} else {
			s.visitAside(below, above)
		}
	}
}

func isSearched(name string) bool {
	return name[0] != '.' && name != "node_modules" && name != "target"
}

// projectIn returns the project in dir. It returns nil if there is none, or if a project above builds it.
func (s *partSearch) projectIn(dir string, above []*Project) *Project {
	files, err := fs.Sub(s.files, dir)
	if err != nil {
		return nil
	}
	member := false // a Makefile in a member of a workspace only calls the workspace's tool
	return choose(files, dir, func(kind string) bool {
		built := slices.ContainsFunc(above, func(p *Project) bool { return s.builds(p, kind, dir) })
		member = member || built
		return built || member && isScripted(kind)
	})
}

// nativeKinds lists the build systems whose files in subdirectories belong to one build.
var nativeKinds = []string{"Meson", "CMake", bazelKind, "Autotools", "Make", "Shell"}

// builds reports whether the build of p includes the files of a kind in dir, which lies below it.
func (s *partSearch) builds(p *Project, kind, dir string) bool {
	relative := strings.TrimPrefix(dir, p.Dir+"/")
	switch {
	case slices.Contains(nativeKinds, kind):
		return kind == p.Kind || isScripted(kind) && slices.Contains([]string{"Meson", "CMake", "Autotools"}, p.Kind) ||
			slices.Contains(p.Others, "CMakeLists.txt") && kind == "CMake" || slices.Contains(p.Others, "meson.build") && kind == "Meson"
	case kind != p.Kind:
		return kind == "Debian"
	case kind == "Rust" && p.members != nil: // cargo refuses any other crate in a workspace, and takes in those that members need
		return !p.excludes(relative) && (&tree{files: s.files}).toml(dir + "/Cargo.toml")["workspace"] == nil
	}
	return kind == javaKind || slices.Contains(p.members, relative)
}

func (p *Project) excludes(dir string) bool {
	return slices.ContainsFunc(p.excluded, func(other string) bool { return strings.HasPrefix(dir+"/", path.Clean(other)+"/") })
}

// isScripted reports whether projects of a kind may run any tool, and often only call other builds.
func isScripted(kind string) bool { return kind == "Make" || kind == "Shell" }

// onlyCalls reports whether a project is a Makefile or a script that compiles nothing itself.
func (p *Project) onlyCalls() bool {
	return isScripted(p.Kind) && !slices.ContainsFunc(p.Tools, func(t Tool) bool { return t.Program == "cc" || t.Program == "c++" })
}

// consider makes a project below the top a part, or leaves it out.
func (s *partSearch) consider(p *Project, above []*Project) {
	inner := slices.ContainsFunc(above, func(a *Project) bool { return !a.weak && !isScripted(a.Kind) })
	if len(s.Parts) >= maxParts {
		s.leave(p.Dir, tooManyParts)
		return
	}
	files, _ := fs.Sub(s.files, p.Dir) // projectIn has checked the path
	err := p.finish(files, nil)
	if errors.Is(err, errNoOutputs) && p.Test != nil {
		err = p.finishForTests(files)
	}
	switch {
	case !isSafePath(p.Dir):
		s.leave(p.Dir, "a job cannot name that directory")
	case !p.hasTests() && p.weak && (p.Tree || inner):
		s.leave(path.Join(p.Dir, p.File), "no tests, and no build of its own")
	case !p.hasTests() && inner && slices.Contains(nativeKinds, p.Kind):
		s.leave(path.Join(p.Dir, p.File), "no tests, and inside another part")
	case inner && isScripted(p.Kind) && p.Test != nil && otherSystem.MatchString(p.Test.script):
		s.leave(path.Join(p.Dir, p.File), "it calls the tests of the part around it")
	case errors.Is(err, errNoOutputs):
		s.leave(p.Dir, "no tests, and no file shows what the build writes")
	case err != nil:
		s.LeftOut = append(s.LeftOut, Omission{p.Dir, strings.NewReplacer("in the project", "in "+p.Dir, "in its directory", "in "+p.Dir, " here first", " in "+p.Dir+" first").Replace(err.Error()), true})
	default:
		if p.File == "go.mod" && !(&tree{files: files}).isFile("go.work") && s.hasAbove(p.Dir, "go.work") {
			p.Env = append(p.Env, "GOWORK=off") // go refuses a module that the workspace above it does not use
		}
		s.Parts = append(s.Parts, p)
	}
}

var tooManyParts = fmt.Sprintf("init takes at most %d parts", maxParts)

func (s *partSearch) hasAbove(dir, name string) bool {
	for dir != "." {
		if dir = path.Dir(dir); s.isFile(path.Join(dir, name)) {
			return true
		}
	}
	return false
}

// settleTop makes the project at the top the first part, or leaves it out. It returns an error if no part remains, or
// if the user must first do something for the top's build.
func (s *partSearch) settleTop() error {
	top, err := s.top, s.topErr
	if errors.Is(err, errNoOutputs) && top.Test != nil && len(s.Parts) > 0 {
		err = top.finishForTests(s.files)
	}
	switch {
	case len(s.Parts) == 0 && err != nil:
		return s.withOmissions(err)
	case len(s.outputs) > 0 && top == nil:
		return fmt.Errorf("--output is for a build at the top, and there is none. Leave it out, or give the directory of a part: %s", words.Paths(s.partDirs()))
	case len(s.outputs) > 0 && err != nil:
		return err
	case top == nil:
	case len(s.Parts) == 0 || len(s.outputs) > 0:
		s.Parts = slices.Insert(s.Parts, 0, top)
	case s.callsParts(top):
		s.leave(top.File, "it calls the builds of the parts, which have jobs of their own")
	case top.weak && top.Tree && !top.hasTests():
		s.leave(top.File, "no tests, and no build of its own")
	case errors.Is(err, errNoOutputs) || err != nil && top.weak:
		s.leave(top.File, err.Error())
	case err != nil:
		return fmt.Errorf("%w. The other parts get their jobs after that: %s", err, words.Paths(s.partDirs()))
	default:
		s.Parts = slices.Insert(s.Parts, 0, top)
	}
	return nil
}

func (s *partSearch) partDirs() (dirs []string) {
	for _, p := range s.Parts {
		dirs = append(dirs, p.Dir)
	}
	return dirs
}

// entersDir matches the words with which a command goes into the directory that follows.
const entersDir = `(\bcd|-C|--prefix|--manifest-path)[ =]*["']?`

var (
	entersAny      = lazyregexp.New(entersDir + `\S`)
	entersVariable = lazyregexp.New(entersDir + `\$`)
)

// callsParts reports whether the top's Makefile or script enters the directory of a part, and neither compiles nor tests
// anything itself.
func (s *partSearch) callsParts(top *Project) bool {
	ownTests := top.hasTests() && top.Test != nil && top.Test.script != "" && !otherSystem.MatchString(top.Test.script) && !entersAny.MatchString(top.Test.script)
	if !top.onlyCalls() || ownTests || s.topBuildsMore {
		return false
	}
	text := s.text(top.File)
	before := entersDir + `(\./)?`
	if entersVariable.MatchString(text) { // any list may hold the directory
		before = `[\s=/"']`
	}
	return slices.ContainsFunc(s.Parts, func(p *Project) bool {
		return lazyregexp.New(before + regexp.QuoteMeta(p.Dir) + `\b`).MatchString(text)
	})
}

// keepWithinLimits leaves out the parts whose jobs do not fit into one job file with those before them.
func (s *partSearch) keepWithinLimits() {
	jobs, _ := DraftJobs(s.Parts[0], "")
	kept := s.Parts[:1]
	for _, p := range s.Parts[1:] {
		own, _ := DraftJobs(p, "")
		text, err := jobfile.Write(slices.Concat(jobs, own)...)
		switch {
		case len(kept) == maxParts:
			s.leave(p.Dir, tooManyParts)
		case len(text) > maxPartsBytes:
			s.leave(p.Dir, "the job file would get too large")
		case err != nil:
			s.leave(p.Dir, "its jobs do not fit beside the others: "+err.Error())
		default:
			jobs, kept = append(jobs, own...), append(kept, p)
		}
	}
	s.Parts = kept
}
