package project

import (
	"go/build"
	"go/parser"
	"go/token"
	"io"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/mod/modfile"

	"gavel/api/words"
)

// goPackage is a directory with Go files that are compiled on Linux.
type goPackage struct {
	dir    string
	name   string
	tested bool
}

// goProject is what the files of a Go module or workspace say.
type goProject struct {
	*tree
	modules   map[string]*modfile.File // by directory
	packages  []goPackage
	version   string             // that the language needs
	toolchain *modfile.Toolchain // asks for another version, which go would download
	parsed    int                // files that the current search has read
}

func lookGo(t *tree, file string) *Project {
	g := &goProject{tree: t, modules: map[string]*modfile.File{}}
	if t.isFile("go.work") {
		g.workspace()
	} else {
		g.module(".")
	}
	if t.err != nil || len(g.modules) == 0 {
		return nil
	}
	for _, dir := range sortedKeys(g.modules) {
		t.walk(dir, func(at string, entries []fs.DirEntry) bool {
			if _, other := g.modules[at]; at != dir && (other || t.isFile(path.Join(at, "go.mod"))) {
				return false
			}
			g.read(at, entries)
			return true
		})
	}
	if len(g.packages) == 0 {
		g.fail("%s exists, but there are no Go files", file)
		return nil
	}
	p := &Project{Tools: []Tool{tool("go", g.version)}}
	g.dependencies(p)
	if g.toolchain != nil && len(p.Locks) == 0 { // go would want to download that version; with packages, gavel sets this anyway
		p.Env = append(p.Env, "GOTOOLCHAIN=local")
	}
	if g.toolchain != nil && g.toolchain.Name != "default" {
		p.Notes = append(p.Notes, "the project asks for the toolchain "+g.toolchain.Name+", and the build uses the Go of its image: --env GOTOOLCHAIN="+g.toolchain.Name+" fetches that release instead")
	}
	g.command(p)
	p.Test = g.test()
	p.Release = g.release(p)
	return p
}

func (g *goProject) workspace() {
	text := g.text("go.work")
	work, err := modfile.ParseWork("go.work", []byte(text), nil)
	if err != nil {
		g.fail("reading %w", err)
		return
	}
	if work.Go != nil {
		g.needs(work.Go.Version)
	}
	g.toolchain = work.Toolchain
	for _, use := range work.Use {
		dir := path.Clean(use.Path)
		if !fs.ValidPath(dir) {
			g.fail("go.work uses %s, which is outside of this directory and is not uploaded: submit a directory that contains the whole workspace", use.Path)
			return
		}
		g.module(dir)
	}
}

func (g *goProject) module(dir string) {
	name := path.Join(dir, "go.mod")
	if !g.isFile(name) {
		g.fail("go.work uses %s, which has no go.mod", dir)
		return
	}
	mod, err := modfile.Parse(name, []byte(g.text(name)), nil)
	if err != nil {
		g.fail("reading %w", err)
		return
	}
	if mod.Go != nil {
		g.needs(mod.Go.Version)
	}
	if g.toolchain == nil {
		g.toolchain = mod.Toolchain
	}
	g.modules[dir] = mod
	for _, r := range mod.Replace {
		if r.New.Version == "" && (path.IsAbs(r.New.Path) || !fs.ValidPath(path.Join(dir, r.New.Path))) {
			g.fail("%s replaces %s by %s, which is outside of this directory and is not uploaded: submit a directory that contains both modules", name, r.Old.Path, r.New.Path)
		}
	}
}

func (g *goProject) needs(version string) {
	if older(g.version, version) {
		g.version = version
	}
}

// read adds the package of a directory, if it has one for this system. The first file that belongs
// to it says its name, so most files are not read.
func (g *goProject) read(dir string, entries []fs.DirEntry) {
	p := goPackage{dir: dir}
	for _, e := range entries {
		name := e.Name()
		test := strings.HasSuffix(name, "_test.go")
		if !strings.HasSuffix(name, ".go") || !e.Type().IsRegular() || test && p.tested || !test && p.name != "" {
			continue
		}
		text, err := g.head(path.Join(dir, name), maxHeadBytes)
		if err != nil || !built("linux", name, text) {
			continue
		}
		if test {
			p.tested = true
		} else if syntax, _ := parser.ParseFile(token.NewFileSet(), name, text, parser.PackageClauseOnly); syntax != nil && syntax.Name != nil {
			p.name = syntax.Name.Name
		}
	}
	if p.name != "" {
		g.packages = append(g.packages, p)
	}
}

// built reports whether a file belongs to a build for a system, by its name and its constraints.
func built(os, name string, text []byte) bool {
	c := build.Default
	c.GOOS, c.CgoEnabled = os, true
	c.OpenFile = func(string) (io.ReadCloser, error) { return io.NopCloser(strings.NewReader(string(text))), nil }
	ok, err := c.MatchFile("", name)
	return ok && err == nil
}

// dependencies finds out which file names them. None are needed if they are vendored.
func (g *goProject) dependencies(p *Project) {
	if g.isFile("vendor/modules.txt") {
		return
	}
	for _, dir := range sortedKeys(g.modules) {
		outside := slices.ContainsFunc(g.modules[dir].Require, func(r *modfile.Require) bool { return !g.isLocal(dir, r.Mod.Path) })
		if !outside {
			continue
		}
		p.Locks = []string{g.first("go.work", "go.sum")} // that of a workspace leads to those of its modules
		if sum := path.Join(dir, "go.sum"); !g.isFile(sum) && !g.isFile("go.work.sum") {
			g.fail("%s needs other modules, but there is no %s: run `go mod tidy` first to create that file", path.Join(dir, "go.mod"), sum)
		}
	}
}

// isLocal reports whether a module lies in this directory.
func (g *goProject) isLocal(dir, module string) bool {
	for _, m := range g.modules {
		if m.Module != nil && m.Module.Mod.Path == module {
			return true
		}
	}
	return slices.ContainsFunc(g.modules[dir].Replace, func(r *modfile.Replace) bool { return r.Old.Path == module && r.New.Version == "" })
}

// aside are directories whose programs are not what a module is for.
var aside = []string{"example", "examples", "doc", "docs", "test", "tests", "tools", "tool", "script", "scripts", "hack", "internal", "build", "ci"}

// programs returns the packages that are compiled: the one at the top of a module, and those in
// cmd. If there are none, and no library at the top either, it returns those of other directories.
func (g *goProject) programs() []goPackage {
	var first, others []goPackage
	library := false
	for _, p := range g.packages { // a directory comes before those below it
		below := g.below(p.dir)
		library = library || below == "." && p.name != "main"
		if p.name != "main" || slices.ContainsFunc(purpose(p.dir), func(name string) bool { return slices.Contains(aside, name) }) {
			continue
		}
		switch {
		case below == ".":
			first = append(first, p)
		case below != "cmd" && !strings.HasPrefix(below, "cmd/"):
			others = append(others, p)
		case !slices.ContainsFunc(first, func(above goPackage) bool {
			return g.below(above.dir) != "." && strings.HasPrefix(p.dir, above.dir+"/")
		}):
			first = append(first, p) // below another program are its own tools
		}
	}
	if len(first) > 0 || library {
		return first
	}
	return others
}

// purpose returns the names in a directory's path that say what a program there is for. One in cmd
// may itself have any name.
func purpose(dir string) []string {
	names := strings.Split(dir, "/")
	if at := slices.Index(names, "cmd"); at >= 0 {
		return slices.Delete(names, at, min(at+2, len(names)))
	}
	return names
}

// below returns a directory relative to that of its module.
func (g *goProject) below(dir string) string {
	for at := dir; at != "."; at = path.Dir(at) {
		if _, ok := g.modules[at]; !ok {
			continue
		}
		if at == dir {
			return "."
		}
		return dir[len(at)+1:]
	}
	return dir
}

// majorVersion matches the end of a module's path that is no part of its name.
var majorVersion = regexp.MustCompile(`([/.]v[0-9]+)$`)

// nameOf returns the name of a package's program.
func (g *goProject) nameOf(p goPackage) string {
	if m := g.modules[p.dir]; m != nil && m.Module != nil {
		return path.Base(majorVersion.ReplaceAllString(m.Module.Mod.Path, ""))
	}
	return path.Base(p.dir)
}

// arg returns how a package is named on go's command line.
func arg(dir string) string {
	if dir == "." {
		return "."
	}
	return "./" + dir
}

func (g *goProject) command(p *Project) {
	programs := g.programs()
	names := map[string]bool{}
	var left []string
	programs = slices.DeleteFunc(programs, func(m goPackage) bool {
		name := g.nameOf(m)
		twice := names[name] || !plain(name) || !plain(path.Join("x", m.dir))
		names[name] = true
		if twice {
			left = append(left, arg(m.dir))
		}
		return twice
	})
	p.without(left)
	switch len(programs) {
	case 0:
		g.library(p)
	case 1:
		out := g.free(g.nameOf(programs[0]))
		p.Command = []string{"go", "build", "-trimpath", "-o", out, arg(programs[0].dir)}
		p.Outputs = []string{out}
	default:
		out := g.freeDir("bin", "programs")
		p.Command = []string{"go", "build", "-trimpath", "-o", out + "/"}
		p.Command = append(p.Command, g.named(programs)...)
		p.Outputs = []string{out}
	}
}

// named returns how programs are named on go's command line: each, or ./cmd/... if these are many
// and there are no others.
func (g *goProject) named(programs []goPackage) (args []string) {
	inCmd := 0
	for _, p := range g.packages {
		if p.name == "main" && strings.HasPrefix(p.dir, "cmd/") {
			inCmd++
		}
	}
	for _, p := range programs {
		args = append(args, arg(p.dir))
	}
	if len(args) > maxNamed && inCmd == len(args) && !slices.ContainsFunc(args, func(a string) bool { return !strings.HasPrefix(a, "./cmd/") }) {
		return []string{"./cmd/..."}
	}
	return args
}

// without adds a note about packages that are left out.
func (p *Project) without(left []string) {
	if len(left) > 0 {
		p.Notes = append(p.Notes, "left out, because another package has the same name: "+words.Paths(left))
	}
}

// free returns a path at which go can write a program: where a directory is, it would write into
// that, and it refuses to replace a file that is no program.
func (g *goProject) free(name string) string {
	for _, out := range []string{name, "bin/" + name} {
		head, err := g.head(out, 4)
		if !g.exists(out) || err == nil && string(head) == "\x7fELF" {
			return out
		}
	}
	return name + ".out"
}

// freeDir returns the first of the names that the project does not have, so that the result has
// nothing else in it.
func (t *tree) freeDir(names ...string) string {
	i := slices.IndexFunc(names, func(name string) bool { return !t.exists(name) })
	return names[max(0, i)]
}

// library has the tests of a module without programs compiled: that fails where the library does
// not compile, and leaves the same files on every machine. Running them would not.
func (g *goProject) library(p *Project) {
	var tested, left []string
	names := map[string]bool{}
	all := len(g.modules) == 1 && g.modules["."] != nil // of a workspace, ./... matches nothing
	for _, of := range g.packages {
		name := g.nameOf(of)
		switch {
		case !of.tested:
		case names[name]: // go refuses to write two tests of one name
			all = false
			left = append(left, arg(of.dir))
		default:
			names[name] = true
			tested = append(tested, arg(of.dir))
		}
	}
	if len(tested) == 0 {
		p.Command = []string{"sh", "-c", "go build ./... && go list ./... >packages.txt"}
		p.Outputs = []string{"packages.txt"}
		p.Notes = append(p.Notes, "this module has neither programs nor tests, so the command checks that it compiles. packages.txt then lists its packages")
		return
	}
	p.without(left)
	if all && len(tested) > 1 {
		tested = []string{"./..."}
	}
	out := g.freeDir("tests", "test-programs")
	p.Command = append([]string{"go", "test", "-trimpath", "-c", "-o", out + "/"}, tested...)
	p.Outputs = []string{out}
	p.Notes = append(p.Notes, "this module has no programs, so the command compiles its tests, and does not run them: "+out+" then has a program for each tested package")
}
