package detect

import (
	"go/build"
	"go/parser"
	"go/token"
	"io"
	"io/fs"
	"path"
	"slices"
	"strings"

	"golang.org/x/mod/modfile"

	"gavel/internal/base/lazyregexp"
	"gavel/internal/display/words"
)

// goPackage is a directory with Go files that are compiled on Linux.
type goPackage struct {
	dir    string
	name   string
	tested bool
}

// goProject holds the modules and packages that were found in a Go module or workspace.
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
			g.addPackage(at, entries)
			return true
		})
	}
	if len(g.packages) == 0 {
		g.fail("%s exists, but there are no Go files", file)
		return nil
	}
	p := &Project{Tools: []Tool{tool("go", g.version)}, members: sortedKeys(g.modules)}
	g.setLocks(p)
	if g.toolchain != nil && len(p.Locks) == 0 { // go would want to download that version; with packages, gavel sets this anyway
		p.Env = append(p.Env, "GOTOOLCHAIN=local")
	}
	if g.toolchain != nil && g.toolchain.Name != "default" {
		p.Notes = append(p.Notes, "the project asks for the toolchain "+g.toolchain.Name+", and the build uses the Go of its image: --env GOTOOLCHAIN="+g.toolchain.Name+" fetches that release instead")
	}
	g.command(p)
	g.setTest(p)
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
		if r.New.Version == "" && (path.IsAbs(r.New.Path) || !fs.ValidPath(path.Join(g.dir, dir, r.New.Path))) {
			g.fail("%s replaces %s by %s, which is outside of this directory and is not uploaded: submit a directory that contains both modules", name, r.Old.Path, r.New.Path)
		}
	}
}

func (g *goProject) needs(version string) {
	if older(g.version, version) {
		g.version = version
	}
}

// addPackage adds the Go package in dir, if it has files for Linux. The first such file gives the package's name, so most
// files are not read.
func (g *goProject) addPackage(dir string, entries []fs.DirEntry) {
	p := goPackage{dir: dir}
	for _, e := range entries {
		name := e.Name()
		test := strings.HasSuffix(name, "_test.go")
		if !strings.HasSuffix(name, ".go") || !e.Type().IsRegular() || test && p.tested || !test && p.name != "" {
			continue
		}
		text, err := g.head(path.Join(dir, name), maxHeadBytes)
		if err != nil || !isBuiltFor("linux", name, text) {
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

// isBuiltFor reports whether a Go file is compiled for the given operating system, according to its name and its build
// constraints.
func isBuiltFor(os, name string, text []byte) bool {
	c := build.Default
	c.GOOS, c.CgoEnabled = os, true
	c.OpenFile = func(string) (io.ReadCloser, error) { return io.NopCloser(strings.NewReader(string(text))), nil }
	ok, err := c.MatchFile("", name)
	return ok && err == nil
}

// setLocks sets p.Locks to the file that lists the module's dependencies. No lock file is needed if the
// dependencies are vendored.
func (g *goProject) setLocks(p *Project) {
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

// isLocal reports whether a required module's source is inside the project.
func (g *goProject) isLocal(dir, module string) bool {
	for _, m := range g.modules {
		if m.Module != nil && m.Module.Mod.Path == module {
			return true
		}
	}
	return slices.ContainsFunc(g.modules[dir].Replace, func(r *modfile.Replace) bool { return r.Old.Path == module && r.New.Version == "" })
}

// auxiliaryDirs lists the directories, such as examples and tools, whose programs are not the main products of a module.
var auxiliaryDirs = []string{"example", "examples", "doc", "docs", "test", "tests", "tools", "tool", "script", "scripts", "hack", "internal", "build", "ci"}

// programs returns the main packages to build: the package at the top of a module, and those in cmd. If there are none,
// and the top is not a library either, it returns the main packages of other directories.
func (g *goProject) programs() []goPackage {
	var first, others []goPackage
	library := false
	for _, p := range g.packages { // a directory comes before those below it
		below := g.relativeToModule(p.dir)
		library = library || below == "." && p.name != "main"
		if p.name != "main" || slices.ContainsFunc(purposeDirs(p.dir), func(name string) bool { return slices.Contains(auxiliaryDirs, name) }) {
			continue
		}
		switch {
		case below == ".":
			first = append(first, p)
		case below != "cmd" && !strings.HasPrefix(below, "cmd/"):
			others = append(others, p)
		case !slices.ContainsFunc(first, func(above goPackage) bool {
			return g.relativeToModule(above.dir) != "." && strings.HasPrefix(p.dir, above.dir+"/")
		}):
			first = append(first, p) // below another program are its own tools
		}
	}
	if len(first) > 0 || library {
		return first
	}
	return others
}

// purposeDirs returns the elements of a directory's path that hint at the purpose of a program there. It omits cmd and the
// element after it, because a program in cmd may have any name.
func purposeDirs(dir string) []string {
	names := strings.Split(dir, "/")
	if at := slices.Index(names, "cmd"); at >= 0 {
		return slices.Delete(names, at, min(at+2, len(names)))
	}
	return names
}

// relativeToModule returns dir relative to the directory of its module.
func (g *goProject) relativeToModule(dir string) string {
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

// majorVersion matches the major version suffix of a module's path, such as /v2, which is not part of the program's
// name.
var majorVersion = lazyregexp.New(`([/.]v[0-9]+)$`)

// programName returns the name of a package's program.
func (g *goProject) programName(p goPackage) string {
	if m := g.modules[p.dir]; m != nil && m.Module != nil {
		return path.Base(majorVersion.ReplaceAllString(m.Module.Mod.Path, ""))
	}
	return path.Base(p.dir)
}

// packageArg returns the argument that names the package in dir on the go command's command line.
func packageArg(dir string) string {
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
		name := g.programName(m)
		twice := names[name] || !isSafePath(name) || !isSafePath(path.Join("x", m.dir))
		names[name] = true
		if twice {
			left = append(left, packageArg(m.dir))
		}
		return twice
	})
	p.noteOmitted(left)
	p.stamped = len(programs) > 0 // go build records the commit in a program
	switch len(programs) {
	case 0:
		g.setLibraryCommand(p)
	case 1:
		out := g.freeOutputPath(g.programName(programs[0]))
		p.Command = []string{"go", "build", "-trimpath", "-o", out, packageArg(programs[0].dir)}
		p.Outputs = []string{out}
	default:
		out := g.freeDir("bin", "programs")
		p.Command = []string{"go", "build", "-trimpath", "-o", out + "/"}
		p.Command = append(p.Command, g.programArgs(programs)...)
		p.Outputs = []string{out}
	}
}

// programArgs returns the arguments that name the programs on the go command's command line. It returns ./cmd/... instead of
// a long list if the programs are exactly those in cmd.
func (g *goProject) programArgs(programs []goPackage) (args []string) {
	inCmd := 0
	for _, p := range g.packages {
		if p.name == "main" && strings.HasPrefix(p.dir, "cmd/") {
			inCmd++
		}
	}
	for _, p := range programs {
		args = append(args, packageArg(p.dir))
	}
	if len(args) > maxNamed && inCmd == len(args) && !slices.ContainsFunc(args, func(a string) bool { return !strings.HasPrefix(a, "./cmd/") }) {
		return []string{"./cmd/..."}
	}
	return args
}

// noteOmitted adds a note about packages that are omitted because another package has the same name.
func (p *Project) noteOmitted(left []string) {
	if len(left) > 0 {
		p.Notes = append(p.Notes, "left out, because another package has the same name: "+words.Paths(left))
	}
}

// freeOutputPath returns a path to which go build can write a program. It avoids an existing directory, because go would write
// into it. It also avoids an existing file that is not a program, because go refuses to replace such a file.
func (g *goProject) freeOutputPath(name string) string {
	for _, out := range []string{name, "bin/" + name} {
		head, err := g.head(out, 4)
		if !g.exists(out) || err == nil && string(head) == "\x7fELF" {
			return out
		}
	}
	return name + ".out"
}

// freeDir returns the first of the names that does not exist in the project, so that an output directory of that name
// contains only build results.
func (t *tree) freeDir(names ...string) string {
	i := slices.IndexFunc(names, func(name string) bool { return !t.exists(name) })
	return names[max(0, i)]
}

// setLibraryCommand sets the command for a module without programs. The command compiles the module's tests, but does not run
// them. That fails if the library does not compile, and produces the same files on every machine, which running the
// tests would not.
func (g *goProject) setLibraryCommand(p *Project) {
	var tested, left []string
	names := map[string]bool{}
	all := len(g.modules) == 1 && g.modules["."] != nil // of a workspace, ./... matches nothing
	for _, of := range g.packages {
		name := g.programName(of)
		switch {
		case !of.tested:
		case names[name]: // go refuses to write two tests of one name
			all = false
			left = append(left, packageArg(of.dir))
		default:
			names[name] = true
			tested = append(tested, packageArg(of.dir))
		}
	}
	if len(tested) == 0 {
		p.Command = []string{"sh", "-c", "go build ./... && go list ./... >packages.txt"}
		p.Outputs = []string{"packages.txt"}
		p.Notes = append(p.Notes, "this module has neither programs nor tests, so the command checks that it compiles. packages.txt then lists its packages")
		return
	}
	p.noteOmitted(left)
	if all && len(tested) > 1 {
		tested = []string{"./..."}
	}
	out := g.freeDir("tests", "test-programs")
	p.Command = append([]string{"go", "test", "-vet=off", "-trimpath", "-c", "-o", out + "/"}, tested...)
	p.Outputs = []string{out}
	p.library = "this module has no programs, so the command compiles its tests, and does not run them: " + out + " then has a program for each tested package"
	p.Notes = append(p.Notes, p.library)
}
