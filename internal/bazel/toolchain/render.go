package toolchain

import (
	"cmp"
	_ "embed"
	"maps"
	"path"
	"slices"
	"strings"
	"text/template"

	"gavel/raftfsm/build"
)

// Dir is the package in the workspace that has the platform and the toolchain.
const Dir = "gavel_toolchain"

// These are the files of that package. The guard exists only without an image.
const (
	buildFile       = "BUILD.bazel"
	constraintsFile = "constraints.bzl"
	guardFile       = "compiler.sh"
)

// outdated begins the message of the guard. Explain looks for it.
const outdated = "gavel: the toolchain is for the compiler"

//go:embed package.tmpl
var templateText string

// templates parses the text only when it is needed, so that other commands start no slower.
func templates() *template.Template {
	quoting := template.FuncMap{"quote": quote, "list": list, "dict": dict, "shell": quoteForShell}
	return template.Must(template.New("").Funcs(quoting).Parse(strings.ReplaceAll(templateText, "\r\n", "\n")))
}

// settings has the values of the templates.
type settings struct {
	Dir, Command, Outdated                         string
	RulesCC                                        string // the name under which the workspace sees rules_cc; empty if it does not
	Path, Version, Family, Triple, CPU, Constraint string
	Properties, Tools                              map[string]string
	Files, Includes                                []string
	Compile, CXX, Unfiltered                       []string
	Link, OptLink, Libraries                       []string
	StartEndLib                                    bool
}

// settingsOf chooses the options that Bazel's own detection chooses for a compiler on Linux.
func settingsOf(t *Target, c *Compiler, rulesCC string) *settings {
	linker := c.firstAccepted("-fuse-ld=lld", "-fuse-ld=gold")
	s := &settings{
		Dir: Dir, Command: t.command, Outdated: outdated, RulesCC: rulesCC, Properties: t.properties,
		Path: c.Path, Version: c.Version, Family: c.family, Triple: c.triple, CPU: c.processor.cpu, Constraint: c.processor.constraint,
		Tools: c.toolPaths(), Includes: c.includes,
		Compile:     slices.Concat(c.searchBeside("as"), c.accepted(stackProtector), []string{"-Wall"}, c.accepted(warningOptions...), []string{"-fno-omit-frame-pointer"}),
		CXX:         c.firstAccepted("-std=c++17", "-std=c++14"),
		Unfiltered:  slices.Concat(c.firstAccepted("-fno-canonical-system-headers", "-no-canonical-prefixes"), withoutDates),
		Link:        slices.Concat(linker, c.searchBeside("ld"), c.accepted(linkOptions...)),
		OptLink:     c.accepted(dropUnused),
		Libraries:   c.libraries(),
		StartEndLib: len(linker) > 0,
	}
	if t.root == build.PlatformHost { // an image's digest fixes its compiler, so it needs no guard
		s.Files = []string{guardFile}
		s.Tools["gcc"] = guardFile
	}
	return s
}

// withoutDates makes a program independent of the time at which it is compiled, so that validators get the same bytes.
var withoutDates = []string{"-Wno-builtin-macro-redefined", `-D__DATE__="redacted"`, `-D__TIMESTAMP__="redacted"`, `-D__TIME__="redacted"`}

// toolPaths returns a path for each tool that Bazel demands. A missing tool gets its usual path, and so fails only the
// actions that need it.
func (c *Compiler) toolPaths() map[string]string {
	paths := map[string]string{"gcc": c.Path}
	for name := range strings.FieldsSeq("ar c++filt cpp dwp gcov ld llvm-cov llvm-profdata nm objcopy objdump strip") {
		paths[name] = cmp.Or(c.tools[name], "/usr/bin/"+name)
	}
	return paths
}

// searchBeside returns the option with which the compiler finds a tool that it starts. An action does not have the PATH
// of the probe.
func (c *Compiler) searchBeside(tool string) []string {
	if c.tools[tool] == "" {
		return nil
	}
	return []string{"-B" + path.Dir(c.tools[tool])}
}

// libraries returns the options that link the standard libraries. A C program does not depend on the one of C++.
func (c *Compiler) libraries() []string {
	names := slices.Concat(c.firstAccepted("-lstdc++", "-lc++"), []string{"-lm"})
	if len(c.accepted(linkIfNeeded)) == 0 {
		return names
	}
	return slices.Concat([]string{linkIfNeeded}, names, []string{"-Wl,--pop-state"})
}

// render returns the text of one template.
func (s *settings) render(name string) (string, error) {
	var b strings.Builder
	err := templates().ExecuteTemplate(&b, name, s)
	return b.String(), err
}

var starlarkEscapes = strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`, "\r", `\r`)

// quote returns a string of Starlark. Go's %q would write escapes that Bazel does not know.
func quote(text string) string { return `"` + starlarkEscapes.Replace(text) + `"` }

func quoteForShell(text string) string { return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'" }

// list returns a list of Starlark, laid out as the value of an attribute.
func list(texts []string) string {
	var items []string
	for _, text := range texts {
		items = append(items, quote(text))
	}
	if len(items) < 2 {
		return "[" + strings.Join(items, "") + "]"
	}
	return "[" + oneOnEachLine(items) + "]"
}

// dict is like list, for a dictionary.
func dict(texts map[string]string) string {
	var items []string
	for _, key := range slices.Sorted(maps.Keys(texts)) {
		items = append(items, quote(key)+": "+quote(texts[key]))
	}
	return "{" + oneOnEachLine(items) + "}"
}

func oneOnEachLine(items []string) string {
	var b strings.Builder
	for _, item := range items {
		b.WriteString("\n        " + item + ",")
	}
	return b.String() + "\n    "
}
