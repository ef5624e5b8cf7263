package detect

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"

	"gavel/api/refusal"
	"gavel/internal/base/lazyregexp"
)

// Project describes how a directory is built.
type Project struct {
	Dir     string   `json:"dir"`            // in the repository; "." for its top
	Name    string   `json:"name,omitempty"` // with which the names of its jobs begin; empty for the top
	Kind    string   `json:"kind"`           // such as Go
	File    string   `json:"file"`           // that shows it, such as go.mod
	Command []string `json:"command"`        // runs at the top of the directory
	Outputs []string `json:"outputs"`        // what Command writes, relative to the directory
	Env     []string `json:"env"`            // variables that Command needs, each NAME=VALUE
	Locks   []string `json:"locks"`          // files that name the dependencies, relative to the directory
	Tools   []Tool   `json:"tools"`          // programs that Command runs
	Notes   []string `json:"notes"`          // what people should know before they submit it
	Others  []string `json:"others"`         // files for other ways to build the directory
	Test    *Test    `json:"test,omitempty"` // nil if the files show no tests that a job can run
	// Untested says why Test is nil. It completes the sentence "no job runs the tests, because". It begins with "they"
	// if there are tests.
	Untested string `json:"untested,omitempty"`
	// Commitless says that no file shows a use of git or of the commit's time by Command.
	Commitless bool `json:"commitless,omitempty"`
	// Fetch lists the downloads that the project pins by their digests, in the format of --fetch.
	Fetch []string `json:"fetch,omitempty"`
	// Tree says that the result's directory structure matters, as for a web site, so its files cannot be published under
	// their base names alone.
	Tree bool `json:"tree,omitempty"`
	// Release describes the jobs that make the files to publish. It is nil if the project publishes Outputs directly.
	Release *Release `json:"release,omitempty"`
	// Unpublished says that a release has none of the outputs, because they are other people's packages, or unknown.
	Unpublished bool `json:"unpublished,omitempty"`
	// OwnVersion says that the packages' versions differ from each other, or from those of other parts.
	OwnVersion bool `json:"own_version,omitempty"`
	// Unignored lists the directories into which the jobs of a release write, and which git does not ignore. A committed
	// result would become an input of the next release.
	Unignored []string `json:"unignored,omitempty"`

	// members lists the directories of a workspace's members, and is nil for other projects. excluded lists the directories
	// that a workspace of Cargo excludes.
	members, excluded []string
	// versions are those of the packages that a release has, as far as the manifests state them.
	versions []string
	// library is the note which says that Command only compiles a library, or "". buildless says that no job runs Command.
	library   string
	buildless bool
	// belowLocks says that the top of the repository has lock files, which the jobs of this part must not get.
	belowLocks bool
	// copies are the commands with which each job of a part begins. See copySharedFiles.
	copies []string
	// weak says that the detected files only configure tools, such as a formatter, and do not show what is built.
	weak bool
	// unlocked says that the build does not need the packages in the lock file that gavel would infer from its command.
	unlocked bool
	// stamped says that the tool of Command writes the commit or its time into the outputs, without being asked.
	stamped bool
	// python holds the parts of a Python project's commands. It is nil for other kinds.
	python *pythonJobs
	// unfit is the reason why the project cannot be built as it is, with advice on what to do first.
	unfit error
	// unread says that the files have a mistake, so that nothing else is known.
	unread bool
}

// debianControl is the path of the file that describes a Debian source package.
const debianControl = "debian/control"

// kind is one kind of project, such as Go or CMake, with the files by which it is recognised.
type kind struct {
	name  string
	files []string // any of them makes a directory one of this kind
	look  func(t *tree, file string) *Project
}

// kinds are the ways to build a directory, the most specific first. Files such as a Makefile often
// only call the tools of a language, so they come last.
var kinds = []kind{
	{"Go", []string{"go.mod", "go.work"}, lookGo},
	{"Rust", []string{"Cargo.toml"}, lookRust},
	{javaKind, []string{"pom.xml", "build.gradle", "build.gradle.kts", "settings.gradle", "settings.gradle.kts"}, lookJava},
	{"Node", []string{"package.json"}, lookNode},
	{"Python", []string{"pyproject.toml", "setup.py", "setup.cfg", "requirements.txt"}, lookPython},
	{"Meson", []string{"meson.build"}, lookMeson},
	{"CMake", []string{"CMakeLists.txt"}, lookCMake},
	{bazelKind, workspaceFiles, lookBazel},
	{"Autotools", []string{"configure", "configure.ac", "configure.in"}, lookConfigure},
	{"Make", []string{"GNUmakefile", "makefile", "Makefile"}, lookMake},
	{"Shell", []string{"build.sh"}, lookScript},
	{"Debian", []string{debianControl}, lookDebian},
}

// Look detects how the directory dir is built. If outputs are given, they replace the detected outputs. Otherwise Look
// returns an error if the files do not show what the command writes. Every error means that the user must change dir,
// or give more information.
func Look(dir string, outputs ...string) (*Project, error) {
	root, err := openProject(dir)
	if err != nil {
		return nil, err
	}
	defer root.Close()
	p, err := look(root.FS(), outputs)
	if err != nil {
		return nil, refusal.Because(err)
	}
	return p, nil
}

func look(files fs.FS, outputs []string) (*Project, error) {
	p := choose(files, ".", nil)
	return p, p.finish(files, outputs)
}

// choose returns the project in files, which are those of the directory dir of a repository, or nil. Of several build
// systems it prefers one that has tests, then one that is not weak, and then the most specific. skip, unless nil,
// names kinds that do not count.
func choose(files fs.FS, dir string, skip func(kind string) bool) (best *Project) {
	var others []string
	for _, k := range kinds {
		t := &tree{files: files, dir: dir}
		file := t.first(k.files...)
		if file == "" || skip != nil && skip(k.name) {
			continue
		}
		if best != nil && !best.weak && (best.hasTests() || best.unread) {
			others = append(others, file)
			continue
		}
		p := k.look(t, file)
		switch {
		case t.err != nil:
			p = &Project{unfit: t.err, unread: true}
		case p == nil:
			continue
		}
		p.Kind, p.File, p.Dir = k.name, file, dir
		switch {
		case best == nil:
			best = p
		case !p.isBetter(best):
			others = append(others, file)
		case len(p.Outputs) == 0 && len(best.Outputs) > 0 && !best.weak && p.Test != nil: // each system has half of the answer
			best.Test, best.Untested = p.Test, ""
			best.Test.Tools = append(best.Test.Tools, p.Tools...)
			best.Test.Notes = append(best.Test.Notes, "the job test runs the tests of "+file)
		default:
			others, best = append(others, best.File), p
		}
	}
	if best != nil {
		best.Others = others
	}
	return best
}

var (
	// linter matches a script that only checks the style of files.
	linter = lazyregexp.New(`^(npx |(npm|yarn|pnpm)( run)? )?(eslint|prettier|standard|xo|markdownlint|stylelint|lint)[^&;]*$`)
	// otherSystem matches a script that runs the tests of another build system.
	otherSystem = lazyregexp.New(`(?i)\b(go|cargo|npm|yarn|meson|bazel|mvn|gradlew?)\b.* test\b|\b(pytest|unittest|tox|ctest)\b`)
)

// hasTests reports whether the files show tests, also if no job can run them yet.
func (p *Project) hasTests() bool {
	return p.Test != nil && !linter.MatchString(p.Test.script) || strings.HasPrefix(p.Untested, "they ")
}

// isBetter reports whether p is preferred to a project of a more specific kind in the same directory.
func (p *Project) isBetter(first *Project) bool {
	tested := p.hasTests() && p.Test != nil && p.unfit == nil && !(isScripted(p.Kind) && otherSystem.MatchString(p.Test.script))
	if first.hasTests() && first.Test != nil { // it is weak
		return p.hasTests() && !p.weak
	}
	return tested || first.weak && !p.weak
}

// finish fills in the remaining fields of the project that choose has found in files. p may be nil. finish returns an
// error if there is no project that can be submitted.
func (p *Project) finish(files fs.FS, outputs []string) error {
	t := &tree{files: files}
	if p == nil {
		if file := t.first("Dockerfile", "Containerfile"); file != "" {
			return fmt.Errorf("only %s describes the build, and gavel cannot run that file, because builds have no network and no container engine. Add an image with the "+
				"build tools (gavel image add), and give the file's build steps as the command: gavel submit --image NAME --output PATH DIR -- COMMAND", file)
		}
		var wanted []string
		for _, k := range kinds {
			wanted = append(wanted, k.files...)
		}
		return fmt.Errorf("gavel cannot tell how to build this directory: there is none of the files %s. Name the command yourself: gavel submit --output PATH DIR -- COMMAND", strings.Join(wanted, ", "))
	}
	if err := p.complete(outputs); err != nil {
		return err
	}
	if p.Kind != javaKind { // its directories have equal names, but their archives do not
		p.Tree = p.Tree || needsTree(p.Outputs, t.text(p.File))
	}
	if p.Release != nil {
		if dir, _, _ := strings.Cut(p.Release.Jobs[0].Outputs[0], "/"); t.isCommittable(dir + "/file") {
			p.Unignored = []string{dir}
		}
	}
	p.setCommitless(t)
	return nil
}

// finishForTests is finish for a part that has tests, but no known outputs. Such a part gets only the job test.
func (p *Project) finishForTests(files fs.FS) error {
	p.Unpublished, p.Outputs, p.Release = true, []string{}, nil
	return p.finish(files, nil)
}

// needsTree reports whether the outputs' directory structure matters: two outputs have the same base name, or text names a
// directory inside an output.
func needsTree(outputs []string, text string) bool {
	names := map[string]bool{}
	for _, out := range outputs {
		inside, err := regexp.Compile(`\b` + regexp.QuoteMeta(path.Clean(out)) + `/[^\s/]+/`) // a name need not be UTF-8
		if names[path.Base(out)] || err == nil && inside.MatchString(text) {
			return true
		}
		names[path.Base(out)] = true
	}
	return false
}

var errNoOutputs = errors.New("list the output files with --output")

// complete applies the outputs that the user gave. It returns an error if the project cannot be submitted.
func (p *Project) complete(outputs []string) error {
	if p.unfit != nil {
		return p.unfit
	}
	for _, out := range outputs {
		if p.Kind == bazelKind && !strings.HasPrefix(path.Clean(out)+"/", p.Outputs[0]+"/") {
			return fmt.Errorf("--output %s: the job copies the files of Bazel's targets into %s, so name a file there, or leave --output out", out, p.Outputs[0])
		}
	}
	if len(outputs) > 0 {
		p.Outputs = outputs
		p.Release, p.versions, p.Unpublished = nil, nil, false
	} else if p.weak && p.Tree {
		p.Unpublished = true
	}
	if len(p.Outputs) == 0 && !p.Unpublished {
		return fmt.Errorf("%s does not show which files `%s` writes: %w", p.File, Line(p.Command), errNoOutputs)
	}
	if slices.Contains(p.Others, debianControl) {
		p.Notes = append(p.Notes, "this is also the source of a Debian package, which `gavel rebuild deb` builds as the archive did")
	}
	for _, list := range []*[]string{&p.Env, &p.Locks, &p.Notes, &p.Others} {
		*list = append([]string{}, *list...) // lists of JSON, and not null
	}
	p.Tools = append([]Tool{}, p.Tools...)
	return nil
}
