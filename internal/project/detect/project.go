package detect

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"

	"gavel/api/refusal"
)

// Project describes how a directory is built.
type Project struct {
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
	// Untested says why Test is nil. It completes the sentence "no job runs the tests, because".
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

	// weak says that the detected files only configure tools, such as a formatter, and do not show what is built.
	weak bool
	// unlocked says that the build does not need the packages in the lock file that gavel would infer from its command.
	unlocked bool
	// stamped says that the tool of Command writes the commit or its time into the outputs, without being asked.
	stamped bool
	// unfit is the reason why the project cannot be built as it is, with advice on what to do first.
	unfit error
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
	root, err := os.OpenRoot(dir) // so that no link leads to files that are not uploaded
	if errors.Is(err, fs.ErrNotExist) {
		return nil, refusal.Because(fmt.Errorf("there is no directory %s", dir))
	}
	if err != nil {
		return nil, refusal.Because(fmt.Errorf("reading the project: %w", err))
	}
	defer root.Close()
	p, err := look(root.FS(), outputs)
	if err != nil {
		return nil, refusal.Because(err)
	}
	return p, nil
}

func look(files fs.FS, outputs []string) (*Project, error) {
	var best *Project
	var from string // the file that best was found by
	var others, wanted []string
	for _, k := range kinds {
		t := &tree{files: files}
		wanted = append(wanted, k.files...)
		file := t.first(k.files...)
		if file == "" {
			continue
		}
		if best != nil && !best.weak {
			others = append(others, file)
			continue
		}
		p := k.look(t, file)
		switch {
		case t.err != nil:
			p = &Project{unfit: t.err}
		case p == nil:
			continue
		}
		p.Kind = k.name
		if best != nil && p.weak {
			others = append(others, file)
			continue
		}
		if best != nil {
			others = append(others, from)
		}
		best, from = p, file
	}
	if best == nil {
		if file := (&tree{files: files}).first("Dockerfile", "Containerfile"); file != "" {
			return nil, fmt.Errorf("only %s describes the build, and gavel cannot run that file, because builds have no network and no container engine. Add an image with the "+
				"build tools (gavel image add), and give the file's build steps as the command: gavel submit --image NAME --output PATH DIR -- COMMAND", file)
		}
		return nil, fmt.Errorf("gavel cannot tell how to build this directory: there is none of the files %s. Name the command yourself: gavel submit --output PATH DIR -- COMMAND", strings.Join(wanted, ", "))
	}
	p, err := best.complete(from, others, outputs)
	if err == nil && p.Kind != javaKind { // its directories have equal names, but their archives do not
		p.Tree = p.Tree || needsTree(p.Outputs, (&tree{files: files}).text(from))
	}
	if err == nil && p.Release != nil {
		p.Release.adviseIgnoring(&tree{files: files})
	}
	if err == nil {
		p.setCommitless(&tree{files: files})
	}
	return p, err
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

// complete fills in the remaining fields of a detected project, and returns the project. It returns an error if the
// project cannot be submitted.
func (p *Project) complete(from string, others, outputs []string) (*Project, error) {
	if p.unfit != nil {
		return nil, p.unfit
	}
	for _, out := range outputs {
		if p.Kind == bazelKind && !strings.HasPrefix(path.Clean(out)+"/", p.Outputs[0]+"/") {
			return nil, fmt.Errorf("--output %s: the job copies the files of Bazel's targets into %s, so name a file there, or leave --output out", out, p.Outputs[0])
		}
	}
	if len(outputs) > 0 {
		p.Outputs = outputs
		p.Release = nil
	}
	if len(p.Outputs) == 0 {
		return nil, fmt.Errorf("%s does not show which files `%s` writes: list the output files with --output", from, Line(p.Command))
	}
	p.File = from
	p.Others = others
	if slices.Contains(others, debianControl) {
		p.Notes = append(p.Notes, "this is also the source of a Debian package, which `gavel rebuild deb` builds as the archive did")
	}
	for _, list := range []*[]string{&p.Env, &p.Locks, &p.Notes, &p.Others} {
		*list = append([]string{}, *list...) // lists of JSON, and not null
	}
	p.Tools = append([]Tool{}, p.Tools...)
	return p, nil
}
