package detect

import (
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"

	"gavel/internal/display/words"
)

// testPackages is the directory into which the job of Python's tests installs packages.
const testPackages = "/tmp/packages"

// testRequirements lists the usual names of the file with the packages that tests need.
var testRequirements = []string{
	"requirements-test.txt", "requirements-tests.txt", "test-requirements.txt", "requirements/test.txt", "requirements/tests.txt",
	"requirements-dev.txt", "dev-requirements.txt", "requirements/dev.txt",
}

var (
	pythonTestFile = regexp.MustCompile(`^(test.*|.*_test)\.py$`)
	pytestFile     = regexp.MustCompile(`^(test_.*|.*_test)\.py$`) // pytest collects these by default
	pythonTest     = regexp.MustCompile(`(?m)^\s*(async )?def test`)
	// pytestOnly matches the tests that unittest does not find: functions, and classes without a base.
	pytestOnly     = regexp.MustCompile(`(?m)^(async )?def test|^class Test\w*(\(\)|\(object\))?:|^(import|from) pytest\b`)
	unittestUse    = regexp.MustCompile(`unittest|TestCase`) // the bases of a file without it may be plain classes
	pytestSettings = regexp.MustCompile(`(?m)^\[(tool[.:])?pytest\b`)
	pythonImport   = regexp.MustCompile(`(?m)^(?:import ([A-Za-z]\w*)[\w.]*(?: as \w+)? *(?:$|[,;#\r])|from ([A-Za-z]\w*)[\w.]* import\b)`)
	setupRequires  = regexp.MustCompile(`\binstall_requires\s*=\s*(\[(?:[^][]|\[[^]]*\])*\]|\w+)`)
	configRequires = regexp.MustCompile(`(?m)^install_requires\s*=(.*(?:\n[ \t]+.*)*)`)
	quotedText     = regexp.MustCompile(`"[^"]*"|'[^']*'`)
)

// pythonTests holds what the files of a Python project show about its tests.
type pythonTests struct {
	*tree
	files    []string        // that have tests
	pytest   bool            // unittest cannot run all of them
	imported map[string]bool // the modules that these files always import
	own      map[string]bool // the names of the project's files and directories, without endings
}

func readPythonTests(t *tree) *pythonTests {
	y := &pythonTests{tree: t, imported: map[string]bool{}, own: map[string]bool{}}
	wanted := func(name string) bool { return hasEnding(name, ".py", ".pyx", ".c", ".cpp") }
	t.search(".", wanted, func(name string, head []byte) bool {
		parts := strings.Split(strings.TrimSuffix(name, path.Ext(name)), "/")
		if len(parts) > 1 && (slices.Contains([]string{"build", "dist", "site-packages"}, parts[0]) || t.isFile(parts[0]+"/pyvenv.cfg")) {
			return false
		}
		for _, part := range parts {
			y.own[part] = true
		}
		switch base := path.Base(name); {
		case base == "conftest.py":
			y.pytest = true
		case pythonTestFile.MatchString(base) && pythonTest.Match(head) && isSafePath(name):
			y.files = append(y.files, name)
			y.pytest = y.pytest || pytestOnly.Match(head) || !unittestUse.Match(head)
		default:
			return false
		}
		for _, m := range pythonImport.FindAllSubmatch(head, -1) {
			y.imported[string(m[1])+string(m[2])] = true
		}
		return false
	})
	return y
}

// settings returns the text of the files that configure pytest.
func (y *pythonTests) settings() (text string) {
	for _, name := range []string{"pytest.ini", "pyproject.toml", "tox.ini", "setup.cfg"} {
		if one := y.text(name); pytestSettings.MatchString(one) {
			text += one
		}
	}
	return text
}

// packages returns the other projects' packages that the tests need: the project's dependencies, and the modules that
// the tests import.
func (y *pythonTests) packages(settings table) (names []string) {
	required := settings.table("project").texts("dependencies")
	required = append(required, sortedKeys(settings.table("tool").table("poetry").table("dependencies"))...)
	required = append(required, strings.Split(firstGroup(configRequires, y.text("setup.cfg")), "\n")...)
	list := firstGroup(setupRequires, y.text("setup.py"))
	for _, quoted := range quotedText.FindAllString(list, -1) {
		required = append(required, quoted[1:len(quoted)-1])
	}
	if list != "" && list[0] != '[' || slices.Contains(settings.table("project").texts("dynamic"), "dependencies") {
		names = append(names, "the project's dependencies")
	}
	for _, requirement := range required {
		if m := buildRequirement.FindStringSubmatch(requirement); m != nil && !strings.Contains(requirement, ";") { // a marker mostly names old versions, or Windows
			names = append(names, m[1])
		}
	}
	for module := range y.imported {
		if !y.own[module] && !slices.Contains(standardModules, module) {
			names = append(names, module)
		}
	}
	slices.Sort(names)
	return slices.DeleteFunc(slices.Compact(names), func(name string) bool {
		return slices.Contains([]string{"python", "pytest", "setuptools", "pkg_resources"}, name)
	})
}

// discovery returns the arguments with which unittest finds all files of tests, and false if there are none. From its
// first directory, unittest enters only packages.
func (y *pythonTests) discovery() (args []string, ok bool) {
	roots := map[string]bool{}
	for _, name := range y.files {
		dir := path.Dir(name)
		for dir != "." && y.isFile(dir+"/__init__.py") {
			dir = path.Dir(dir)
		}
		roots[dir] = true
	}
	if len(roots) != 1 {
		return nil, false
	}
	if !roots["."] {
		args = []string{"-s", sortedKeys(roots)[0]}
	}
	if slices.ContainsFunc(y.files, func(name string) bool { return !strings.HasPrefix(path.Base(name), "test") }) {
		args = append(args, "-p", "*test*.py")
	}
	return args, true
}

// pinned returns the first of the files that pins all of its packages by their hashes, in a list.
func (t *tree) pinned(files ...string) []string {
	for _, file := range files {
		if some, bare := t.requirements(file); some && !bare {
			return []string{file}
		}
	}
	return nil
}

// pinAdvice returns a command that writes the packages of the project and its tests into a file, with their hashes.
func (t *tree) pinAdvice() string {
	file := testRequirements[0]
	if i := slices.IndexFunc(testRequirements, func(name string) bool { return !t.exists(name) }); i >= 0 {
		file = testRequirements[i]
	}
	switch {
	case t.isFile("uv.lock"):
		return "uv export --no-emit-project --all-extras --output-file " + file
	case t.isFile("poetry.lock"):
		return "poetry export --with dev --output " + file
	}
	sources := []string{t.first("setup.py", "pyproject.toml", "setup.cfg", "requirements.txt")}
	if other := t.first(testRequirements...); other != "" {
		sources = append(sources, other)
	} else if sources[0] != "requirements.txt" {
		sources = append([]string{"--all-extras"}, sources...)
	}
	return "pip-compile --generate-hashes --allow-unsafe --output-file " + file + " " + strings.Join(sources, " ")
}

// setPythonTest sets a Test that runs pytest, or unittest if that finds all tests. If `installs` is set, the Test first
// installs the project, because tests may need its metadata, generated files or compiled modules.
func (t *tree) setPythonTest(p *Project, settings table, installs bool) {
	y := readPythonTests(t)
	if len(y.files) == 0 {
		p.Untested = "no file such as test_*.py has a test"
		return
	}
	locks := slices.Concat(t.pinned(testRequirements...), t.pinned("requirements.txt", hashedRequirements))
	var locked string
	for _, file := range locks {
		locked += "\n" + strings.ToLower(strings.ReplaceAll(t.text(file), "_", "-"))
	}
	if needed := y.packages(settings); len(needed) > 0 && len(locks) == 0 {
		p.Untested = fmt.Sprintf("they need %s, and no file of requirements pins that by hashes. `%s` writes such a file", words.Paths(needed), t.pinAdvice())
		return
	}
	if installs {
		locks = append(locks, t.pinned(buildTools)...)
	}
	steps := []string{"export PYTHONPATH=" + testPackages + " PATH=" + testPackages + "/bin:$PATH"}
	if len(locks) > 0 {
		steps = append(steps, "pip install --quiet --require-hashes --target "+testPackages+" -r "+strings.Join(locks, " -r "))
	}
	if installs && t.isFile("setup.py") && !t.isDir("src") && strings.Contains(t.text("setup.py"), "ext_modules") { // the tests import the sources
		steps = append(steps, "python3 setup.py --quiet build_ext --inplace")
	}
	if installs {
		steps = append(steps, "pip install --quiet --no-deps --no-build-isolation --target "+testPackages+" .")
	}
	if args, ok := y.discovery(); ok && !y.pytest && y.settings() == "" { // before Python 3.12, unittest succeeds without a test
		command := Line(append([]string{"python3", "-m", "unittest", "discover", "-v"}, args...))
		p.Test = scriptTest(steps, mustPrint(command, `ok$`)...) // a skipped test's line ends in its reason
		p.Test.Notes = []string{"the job test runs unittest, which finds only classes of TestCase, and enters only directories with __init__.py. For other tests, change it to pytest"}
	} else {
		p.Test = y.pytestTest(steps, locked)
	}
	p.Test.Locks = locks
}

// pytestTest returns a Test that runs the steps and then pytest. locked is the text of the files whose packages the steps
// install.
func (y *pythonTests) pytestTest(steps []string, locked string) *Test {
	const report = "junit.xml"
	command := "python3 -m pytest --junitxml=" + report
	settings := y.settings()
	missed := slices.DeleteFunc(slices.Clone(y.files), func(name string) bool { return pytestFile.MatchString(path.Base(name)) })
	if settings == "" && len(missed) > 0 || len(missed) == len(y.files) && !strings.Contains(settings, "python_files") {
		command += " -o 'python_files=test*.py *_test.py'"
	}
	test := scriptTest(steps, command)
	test.Reports = []string{report}
	if !strings.Contains(locked, "\npytest==") {
		test.Tools = tools("pytest")
	}
	if strings.Contains(settings, "--cov") && !strings.Contains(locked, "\npytest-cov==") {
		test.Tools = append(test.Tools, tool("pytest_cov", ""))
	}
	return test
}

// standardModules lists the modules of Python 3.10 to 3.14, as sys.stdlib_module_names does.
var standardModules = strings.Fields(`
abc aifc annotationlib antigravity argparse array ast asynchat asyncio asyncore atexit audioop base64 bdb binascii binhex bisect builtins bz2 cProfile calendar cgi cgitb
chunk cmath cmd code codecs codeop collections colorsys compileall compression concurrent configparser contextlib contextvars copy copyreg crypt csv ctypes curses
dataclasses datetime dbm decimal difflib dis distutils doctest email encodings ensurepip enum errno faulthandler fcntl filecmp fileinput fnmatch fractions ftplib
functools gc genericpath getopt getpass gettext glob graphlib grp gzip hashlib heapq hmac html http idlelib imaplib imghdr imp importlib inspect io ipaddress itertools
json keyword lib2to3 linecache locale logging lzma mailbox mailcap marshal math mimetypes mmap modulefinder msilib msvcrt multiprocessing netrc nis nntplib nt ntpath
nturl2path numbers opcode operator optparse os ossaudiodev pathlib pdb pickle pickletools pipes pkgutil platform plistlib poplib posix posixpath pprint profile pstats
pty pwd py_compile pyclbr pydoc pydoc_data pyexpat queue quopri random re readline reprlib resource rlcompleter runpy sched secrets select selectors shelve shlex shutil
signal site smtpd smtplib sndhdr socket socketserver spwd sqlite3 sre_compile sre_constants sre_parse ssl stat statistics string stringprep struct subprocess sunau
symtable sys sysconfig syslog tabnanny tarfile telnetlib tempfile termios test textwrap this threading time timeit tkinter token tokenize tomllib trace traceback
tracemalloc tty turtle turtledemo types typing unicodedata unittest urllib uu uuid venv warnings wave weakref webbrowser winreg winsound wsgiref xdrlib xml xmlrpc zipapp
zipfile zipimport zlib zoneinfo`)
