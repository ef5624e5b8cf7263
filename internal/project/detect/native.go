package detect

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"

	"gavel/internal/base/lazyregexp"
)

// installDir returns the directory into which a C or C++ project is installed. Using that directory as the output gives
// the project's products without its object files.
func (t *tree) installDir() string { return t.freeDir("out", "installed") }

// compilers returns the compilers for the sources in some usual directories.
func (t *tree) compilers() []Tool {
	var found []string
	for _, dir := range []string{".", "src", "lib", "source", "app"} {
		if len(t.match(dir, ".c")) > 0 {
			found = append(found, "cc")
		}
		if len(t.match(dir, ".cc", ".cpp", ".cxx", ".C")) > 0 {
			found = append(found, "c++")
		}
	}
	if len(found) == 0 {
		return tools("cc")
	}
	slices.Sort(found)
	return tools(slices.Compact(found)...)
}

// noteLibraries adds a note that lists the libraries that a project looks for. Gavel cannot add them to an image, because the
// project does not name their packages.
func (p *Project) noteLibraries(file string, libraries []string) {
	slices.Sort(libraries)
	if libraries = slices.Compact(libraries); len(libraries) > 0 {
		p.Notes = append(p.Notes, fmt.Sprintf("%s looks for %s: if the build needs them, the image must have their packages for developers", file, strings.Join(libraries, ", ")))
	}
}

// cmakeLists collects the targets and settings from a project's CMakeLists.txt files.
type cmakeLists struct {
	*tree
	vars      map[string]string
	targets   []string // programs, or else libraries
	libraries []string
	wanted    []string // by find_package
	installs  bool
	absolute  bool // something is installed outside the prefix
	read      int
	onlyC     bool

	name               string // of the first project()
	shared             bool   // it may install a shared library
	cpack, cpackSource bool   // it includes CPack, and has settings for its source archive

	guards          guards
	included        map[string]bool // files
	testDir         string          // where enable_testing() is called; "" if nowhere
	severalTestDirs bool            // it is also called beside testDir
	checkTarget     bool            // it has a target check
	excluded        []string        // the programs and directories that the default target leaves out
	testWords       []string        // the arguments of add_test()
}

// cmakeCommand matches a CMake command and its arguments. It assumes that parentheses in the arguments are not nested
// further, which is true of the commands that matter here.
var cmakeCommand = lazyregexp.New(`(?m)\b([A-Za-z_]+)\s*\(((?:[^()]|\([^()]*\))*)\)`)

var cmakeComment = lazyregexp.New(`(?m)#.*$`)

func lookCMake(t *tree, file string) *Project {
	c := &cmakeLists{tree: t, vars: map[string]string{"CMAKE_BINARY_DIR": "", "PROJECT_BINARY_DIR": ""}}
	c.guards.options = map[string]option{}
	c.included = map[string]bool{}
	c.readLists(".")
	out := t.freeDir("build", "cmake-build")
	steps := []string{"cmake -B " + out + " -DCMAKE_BUILD_TYPE=Release", `cmake --build ` + out + ` -j "$(nproc)"`}
	p := &Project{Tools: tools("cmake", "make", "cc")}
	if !c.onlyC {
		p.Tools = append(p.Tools, tool("c++", ""))
	}
	c.setTest(p, out)
	if c.installs {
		to, install := t.installDir(), "cmake --install "+out
		if c.absolute {
			install = fmt.Sprintf(`DESTDIR="$PWD/%s" %s`, to, install)
		} else { // projects work out their directories when they are configured
			steps[0] += fmt.Sprintf(` -DCMAKE_INSTALL_PREFIX="$PWD/%s"`, to)
		}
		steps = append(steps, install)
		p.Outputs, p.Tree = []string{to}, true
		p.Release = c.release(p)
	} else {
		if c.shared && len(c.targets) > 0 {
			p.Notes = append(p.Notes, "the project has no install(), so the result lacks the shared libraries that its programs may need")
		}
		if len(c.targets) == 0 {
			c.targets = c.libraries
		}
		for _, name := range c.targets {
			p.Outputs = append(p.Outputs, path.Join(out, name))
		}
	}
	p.Command = []string{"sh", "-c", strings.Join(steps, " && ")}
	p.noteLibraries(file, c.wanted)
	return p
}

// readLists reads the CMakeLists.txt in dir, and those in the subdirectories that it adds.
func (c *cmakeLists) readLists(dir string) {
	c.readCommands(path.Join(dir, "CMakeLists.txt"), func(name string, args []string) {
		c.readTestCommand(dir, name, args)
		if len(args) > 0 {
			c.command(dir, name, args)
		}
	})
}

// readCommands calls visit with each command of a file. The command's name is in lower case.
func (c *cmakeLists) readCommands(file string, visit func(name string, args []string)) {
	if c.read++; c.read > maxDirs {
		return
	}
	defer c.guards.enter()()
	text := cmakeComment.ReplaceAllString(c.text(file), "")
	for _, m := range cmakeCommand.FindAllStringSubmatch(text, -1) {
		args := strings.Fields(c.expand(m[2]))
		for i := range args {
			args[i] = strings.Trim(args[i], `"`)
		}
		visit(strings.ToLower(m[1]), args)
	}
}

// cmakeVariable matches a variable reference such as ${NAME}.
var cmakeVariable = lazyregexp.New(`\$\{([A-Za-z0-9_]+)\}`)

func (c *cmakeLists) expand(text string) string {
	return cmakeVariable.ReplaceAllStringFunc(text, func(v string) string {
		if value, ok := c.vars[v[2:len(v)-1]]; ok {
			return value
		}
		return v
	})
}

func (c *cmakeLists) command(dir, name string, args []string) {
	c.shared = c.shared || name == "add_library" && hasAny(args, "SHARED") || args[0] == "BUILD_SHARED_LIBS" && hasAny(args, "ON", "TRUE", "1")
	c.cpackSource = c.cpackSource || strings.HasPrefix(args[0], "CPACK_SOURCE_")
	switch name {
	case "include":
		c.cpack = c.cpack || args[0] == "CPack"
	case "project":
		c.name = cmp.Or(c.name, args[0])
		c.vars["PROJECT_NAME"], c.vars["CMAKE_PROJECT_NAME"] = args[0], args[0]
		c.onlyC = slices.Contains(args, "C") && !slices.Contains(args, "CXX")
	case "set":
		if (len(args) == 2 || len(args) > 2 && args[2] == "CACHE") && len(c.vars) < maxEntries {
			c.vars[args[0]] = args[1]
		}
	case "add_subdirectory":
		if at := path.Join(dir, args[0]); isSafePath(at) && at != dir {
			c.readLists(at)
		}
	case "install":
		c.installs = true
		if at := slices.Index(args, "DESTINATION"); at >= 0 && at+1 < len(args) && path.IsAbs(args[at+1]) {
			c.absolute = true
		}
	case "find_package":
		if slices.Contains(args, "REQUIRED") && args[0] != "Threads" {
			c.wanted = append(c.wanted, args[0])
		}
	case "add_executable":
		if !hasAny(args, "IMPORTED", "ALIAS", "EXCLUDE_FROM_ALL") {
			c.targets = c.appendTarget(c.targets, dir, "CMAKE_RUNTIME_OUTPUT_DIRECTORY", args[0])
		}
	case "add_library":
		if !hasAny(args, "IMPORTED", "ALIAS", "EXCLUDE_FROM_ALL", "INTERFACE", "OBJECT") {
			if hasAny(args, "SHARED", "MODULE") {
				c.libraries = c.appendTarget(c.libraries, dir, "CMAKE_LIBRARY_OUTPUT_DIRECTORY", "lib"+args[0]+".so")
			} else {
				c.libraries = c.appendTarget(c.libraries, dir, "CMAKE_ARCHIVE_OUTPUT_DIRECTORY", "lib"+args[0]+".a")
			}
		}
	}
}

func hasAny(list []string, words ...string) bool {
	return slices.ContainsFunc(list, func(s string) bool { return slices.Contains(words, s) })
}

// appendTarget appends to list the path of a file that CMake builds, relative to the build directory. The file is in dir, the
// directory of its CMakeLists.txt, unless `variable` names another directory.
func (c *cmakeLists) appendTarget(list []string, dir, variable, name string) []string {
	if place, ok := c.vars[variable]; ok {
		dir = strings.TrimPrefix(place, "/") // the variable for the directory of the build is empty
	}
	if at := path.Join(dir, name); isSafePath(at) && !strings.Contains(at, "$") {
		return append(list, at)
	}
	return list
}

var (
	mesonTarget  = lazyregexp.New(`\b(executable|library|shared_library|static_library|both_libraries)\s*\(\s*'([^']+)'`)
	mesonInstall = lazyregexp.New(`\binstall\s*:\s*true|\binstall_[a-z]+\s*\(`)
	mesonSubdir  = lazyregexp.New(`\bsubdir\s*\(\s*'([^']+)'`)
	mesonWants   = lazyregexp.New(`\bdependency\s*\(\s*'([^'@]+)'`)
	mesonProject = lazyregexp.New(`\bproject\s*\(([^)]*)`)
)

func lookMeson(t *tree, file string) *Project {
	var programs, wanted []string
	var installs, shared bool
	seen := 0
	var read func(dir string)
	read = func(dir string) {
		if seen++; seen > maxDirs {
			return
		}
		text := cmakeComment.ReplaceAllString(t.text(path.Join(dir, "meson.build")), "") // comments are the same
		installs = installs || mesonInstall.MatchString(text)
		for _, m := range mesonTarget.FindAllStringSubmatch(text, -1) {
			shared = shared || m[1] != "executable" && m[1] != "static_library"
			if at := path.Join(dir, m[2]); m[1] == "executable" && isSafePath(at) {
				programs = append(programs, at)
			}
		}
		for _, m := range mesonWants.FindAllStringSubmatch(text, -1) {
			wanted = append(wanted, m[1])
		}
		for _, m := range mesonSubdir.FindAllStringSubmatch(text, -1) {
			if at := path.Join(dir, m[1]); isSafePath(at) && at != dir {
				read(at)
			}
		}
	}
	read(".")
	out := t.freeDir("build", "meson-build")
	steps := []string{"meson setup --buildtype=release " + out, "meson compile -C " + out}
	p := &Project{Tools: append(tools("meson"), mesonCompilers(t.text(file))...)}
	t.setMesonTest(p, out)
	if installs {
		to := t.installDir()
		steps = append(steps, fmt.Sprintf(`meson install -C %s --destdir "$PWD/%s"`, out, to))
		p.Outputs, p.Tree = []string{to}, true
		p.Release = mesonRelease(t, p, shared)
	} else {
		for _, name := range programs {
			p.Outputs = append(p.Outputs, path.Join(out, name))
		}
	}
	p.Command = []string{"sh", "-c", strings.Join(steps, " && ")}
	p.noteLibraries(file, wanted)
	return p
}

// mesonCompilers returns the compilers of the languages that project() names.
func mesonCompilers(text string) (found []Tool) {
	args := mesonProject.FindString(text)
	if strings.Contains(args, "'c'") || !strings.Contains(args, "'cpp'") {
		found = append(found, tool("cc", ""))
	}
	if strings.Contains(args, "'cpp'") {
		found = append(found, tool("c++", ""))
	}
	return found
}

// configured substitutes the configure placeholders, such as @EXEEXT@, that occur in file names.
var configured = strings.NewReplacer("@EXEEXT@", "", "@OBJEXT@", "o", "@srcdir@", ".", "@top_srcdir@", ".")

func lookConfigure(t *tree, file string) *Project {
	to := t.installDir()
	p := &Project{Outputs: []string{to}, Tree: true, Tools: append(t.compilers(), tool("make", ""))}
	var steps []string
	if file != "configure" {
		steps = []string{"autoreconf --force --install"}
		p.Tools = append(p.Tools, tool("autoreconf", ""))
	}
	prepare, destdir := slices.Clone(steps), true
	steps = append(steps, "./configure", `make -j "$(nproc)"`)
	install := []string{fmt.Sprintf(`make install DESTDIR="$PWD/%s"`, to)}
	switch {
	case t.isFile("Makefile.am"):
		t.setAutomakeTest(p, prepare)
	case !t.isFile("Makefile.in"):
		name := cmp.Or(t.first("GNUmakefile", "Makefile"), "Makefile")
		readMakefile(t, t.text(name)).setTest(p, name, steps...)
	default: // only Automake promises install and DESTDIR
		m := readMakefile(t, configured.Replace(t.text("Makefile.in")))
		m.setTest(p, "Makefile.in", steps...)
		made := slices.DeleteFunc(m.outputs(), func(name string) bool { return strings.Contains(name, "@") })
		if m.rules["install"] == nil && len(made) > 0 && len(made) <= maxOutputs {
			p.Outputs, p.Tree, install = made, false, nil
		} else if m.rules["install"] != nil && !strings.Contains(m.text, "DESTDIR") {
			steps[len(steps)-2] += fmt.Sprintf(` --prefix="$PWD/%s"`, to)
			install, destdir = []string{"make install"}, false
		}
	}
	if install != nil {
		p.Release = configureRelease(t, p, file, prepare, destdir)
	}
	p.Command = []string{"sh", "-c", strings.Join(append(steps, install...), " && ")}
	return p
}
