package detect

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/mod/modfile"
)

// defaultConfig returns GoReleaser settings for a project that has none. They build its programs for the common
// platforms, and pack them in archives.
func (x *translation) defaultConfig() *goreleaser {
	c := &goreleaser{Archives: make([]goArchive, 1)}
	c.Archives[0].FormatOverrides = []formatOverride{{Goos: "windows", Formats: textList{"zip"}}}
	lists, env := platformLists{Goos: textList{"linux", "darwin", "windows"}, Goarch: textList{"amd64", "arm64"}}, []string{"CGO_ENABLED=0"}
	programs := x.programs()
	switch {
	case len(programs) == 0:
		return c
	case x.imports("linux", "C") || x.requires("github.com/mattn/go-sqlite3"):
		lists, env = platformLists{Goos: textList{"linux"}, Goarch: textList{"amd64"}}, nil
		x.Tools = withTools(x.Tools, "cc")
		x.note("the project uses cgo, so a release has only linux/amd64")
	case x.imports("windows", "golang.org/x/sys/unix", "log/syslog"):
		lists.Goos = lists.Goos[:2]
		fallthrough
	default:
		x.note("a release has the programs for %s. Remove those from the matrix that the project does not support", strings.Join(lists.Goos, ", "))
	}
	for _, p := range programs[:min(len(programs), maxGoBuilds)] {
		name := x.programName(p)
		if !fileName.MatchString(name) || slices.ContainsFunc(c.Builds, func(b goBuild) bool { return b.Binary == name }) {
			continue
		}
		ldflags := "-s -w"
		if variable := x.versionVariable(p.dir); variable != "" {
			ldflags += " -X main." + variable + "={{.Version}}"
		}
		c.Builds = append(c.Builds, goBuild{Binary: name, Main: packageArg(p.dir), Platforms: lists, Flags: goFlags{Env: env, Flags: wordList{"-trimpath"}, Ldflags: textList{ldflags}}})
	}
	return c
}

func (g *goProject) requires(module string) bool {
	for _, m := range g.modules {
		if slices.ContainsFunc(m.Require, func(r *modfile.Require) bool { return r.Mod.Path == module && !r.Indirect }) {
			return true
		}
	}
	return false
}

// sources parses those files of a package that are compiled for the given operating system. Only the beginning of a
// long file is read.
func (g *goProject) sources(dir, os string, mode parser.Mode) (files []*ast.File) {
	for _, name := range g.match(dir, ".go") {
		if g.parsed++; g.parsed > maxGoFiles || strings.HasSuffix(name, "_test.go") || !g.isFile(name) {
			continue
		}
		text, err := g.head(name, maxHeadBytes)
		if err != nil || !isBuiltFor(os, path.Base(name), text) {
			continue
		}
		if syntax, _ := parser.ParseFile(token.NewFileSet(), name, text, mode); syntax != nil { // the part before an error is enough
			files = append(files, syntax)
		}
	}
	return files
}

// imports reports whether the project imports one of the given packages when it is built for the given operating
// system. Examples and tools are ignored.
func (g *goProject) imports(os string, packages ...string) bool {
	g.parsed = 0
	for _, p := range g.packages {
		if slices.ContainsFunc(purposeDirs(p.dir), func(name string) bool { return name != "internal" && slices.Contains(auxiliaryDirs, name) }) {
			continue
		}
		for _, file := range g.sources(p.dir, os, parser.ImportsOnly) {
			for _, spec := range file.Imports {
				if name, _ := strconv.Unquote(spec.Path.Value); slices.Contains(packages, name) {
					return true
				}
			}
		}
	}
	return false
}

// versionVariable returns the variable in which a program expects its version from the linker, or "".
func (g *goProject) versionVariable(dir string) (found string) {
	g.parsed = 0
	for _, file := range g.sources(dir, "linux", parser.SkipObjectResolution) {
		for _, declaration := range file.Decls {
			group, ok := declaration.(*ast.GenDecl)
			if !ok || group.Tok != token.VAR {
				continue
			}
			for _, spec := range group.Specs {
				name := spec.(*ast.ValueSpec).Names[0].Name
				ours := slices.Contains([]string{"", "app", "build", "git", "program", "release", strings.ToLower(g.programName(goPackage{dir: dir}))}, strings.TrimSuffix(strings.ToLower(name), "version"))
				if ours && strings.HasSuffix(strings.ToLower(name), "version") && isLinkerSettable(spec.(*ast.ValueSpec)) && (found == "" || len(name) < len(found)) {
					found = name
				}
			}
		}
	}
	return found
}

// isLinkerSettable reports whether the linker's -X flag can set a variable. It must be a string that is uninitialised, or
// initialised with a literal.
func isLinkerSettable(spec *ast.ValueSpec) bool {
	if len(spec.Values) == 0 {
		kind, ok := spec.Type.(*ast.Ident)
		return ok && kind.Name == "string"
	}
	value, ok := spec.Values[0].(*ast.BasicLit)
	return ok && value.Kind == token.STRING
}
