package detect

import (
	"bytes"
	"fmt"
	"path"
	"slices"
	"strings"

	"gavel/internal/base/lazyregexp"
	"gavel/internal/display/words"
)

// testsDir is the virtual environment in which Python's tests run.
const testsDir = "/tmp/tests"

var (
	pythonTestFile = lazyregexp.New(`^(test.*|.*_test)\.py$`)
	pytestFile     = lazyregexp.New(`^(test_.*|.*_test)\.py$`) // pytest collects these by default
	pythonTest     = lazyregexp.New(`(?m)^\s*(async )?def test`)
	// pytestOnly matches the tests that unittest does not find: functions, and classes without a base.
	pytestOnly       = lazyregexp.New(`(?m)^(async )?def test|^class Test\w*(\(\)|\(object\))?:|^(import|from) pytest\b`)
	unittestUse      = lazyregexp.New(`unittest|TestCase`) // the bases of a file without it may be plain classes
	pytestSettings   = lazyregexp.New(`(?m)^\[(tool[.:])?pytest\b.*(\n([^[\n].*)?)*`)
	coverageOfSource = lazyregexp.New(`--cov[= ",']+(\./)?src\b`)
	pythonImport     = lazyregexp.New(`(?m)^(?:import ([A-Za-z]\w*)[\w.]*(?: as \w+)? *(?:$|[,;#\r])|from ([A-Za-z]\w*)[\w.]* import\b)`)
)

// pythonTests holds what the files of a Python project show about its tests.
type pythonTests struct {
	*tree
	files    []string        // that have tests
	pytest   bool            // unittest cannot run all of them
	imported map[string]bool // the modules that these files always import
	uses     map[string]bool // the plug-ins and tools that these files show a use of
	own      map[string]bool // the names of the project's files and directories, without endings
}

func readPythonTests(t *tree) *pythonTests {
	y := &pythonTests{tree: t, imported: map[string]bool{}, uses: map[string]bool{}, own: map[string]bool{}}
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
		for _, plugin := range pytestPlugins {
			y.uses[plugin.name] = y.uses[plugin.name] || bytes.Contains(head, []byte(plugin.use))
		}
		for _, name := range sideTools {
			y.uses[name] = y.uses[name] || bytes.Contains(head, []byte(`"`+name+`"`)) || bytes.Contains(head, []byte(`'`+name+`'`)) || bytes.Contains(head, []byte("import "+name))
		}
		for _, m := range pythonImport.FindAllSubmatch(head, -1) {
			y.imported[string(m[1])+string(m[2])] = true
		}
		return false
	})
	return y
}

// settings returns the sections of the project's files that configure pytest.
func (y *pythonTests) settings() (text string) {
	for _, name := range []string{"pytest.toml", "pytest.ini", ".pytest.ini", "pyproject.toml", "tox.ini", "setup.cfg"} {
		text += strings.Join(pytestSettings.FindAllString(y.text(name), -1), "\n")
	}
	return text
}

// pytestPlugins lists common plug-ins, each with a pattern for its settings, and a text that shows its use in a test.
var pytestPlugins = []struct {
	name    string
	setting *lazyregexp.Regexp
	use     string
}{
	{"pytest-cov", lazyregexp.New(`--(no-)?cov\b`), "no_cover"},
	{"pytest-xdist", lazyregexp.New(`["' ]-n[ =]?(auto|logical|[0-9"'])|--numprocesses|--dist\b`), "xdist"},
	{"pytest-timeout", lazyregexp.New(`(?m)^timeout\b|--timeout\b`), "pytest.mark.timeout"},
	{"pytest-asyncio", lazyregexp.New(`asyncio[_-]mode`), "pytest.mark.asyncio"},
	{"pytest-mock", lazyregexp.New(`mock_use_standalone_module`), " mocker.patch"},
	{"pytest-benchmark", lazyregexp.New(`--benchmark-`), "(benchmark"},
}

// sideTools lists programs that groups for tests often have, although only other commands than the tests' start them.
var sideTools = strings.Fields(`black codecov coverage coveralls flake8 isort mypy nox pre-commit pylint pyright pytest-cov pytest-xdist ruff tox twine`)

// leavesOut reports whether the tests need no package of this name, although a group for them has it.
func (y *pythonTests) leavesOut(name string) bool {
	return slices.Contains(sideTools, name) && !y.uses[name] && !slices.Contains(y.pytestRequirements(), name)
}

var pytestMinimum = lazyregexp.New(`(?m)^minversion *= *["']?([0-9]+(?:\.[0-9]+)*)`)

// pytestRequirements returns pytest, and the plug-ins that the settings and the tests use.
func (y *pythonTests) pytestRequirements() []string {
	all, settings := []string{"pytest"}, y.settings()
	if version := firstGroup(pytestMinimum, settings); version != "" {
		all[0] += ">=" + version
	} else if strings.Contains(settings, "[tool.pytest]") { // older versions ignore that table
		all[0] += ">=9"
	}
	for _, plugin := range pytestPlugins {
		if y.uses[plugin.name] || plugin.setting.MatchString(settings) {
			all = append(all, plugin.name)
		}
	}
	return all
}

// otherModules returns the modules of other projects that the tests import.
func (y *pythonTests) otherModules() []string {
	return slices.DeleteFunc(sortedKeys(y.imported), func(module string) bool { return y.own[module] || slices.Contains(standardModules, module) })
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

// setPythonTest sets a Test that runs pytest, or unittest if that finds all tests.
func (t *tree) setPythonTest(p *Project, settings table) {
	y, jobs := readPythonTests(t), p.python
	if len(y.files) == 0 {
		p.Untested = "no file such as test_*.py has a test"
		return
	}
	wanted, test := t.readRequirements(settings), &Test{}
	if args, ok := y.discovery(); ok && !y.pytest && y.settings() == "" { // before Python 3.12, unittest succeeds without a test
		command := Line(append([]string{"python3", "-m", "unittest", "discover", "-v"}, args...))
		jobs.run = mustPrint(command, `ok$`) // a skipped test's line ends in its reason
		test.Notes = []string{"the job test runs unittest, which finds only classes of TestCase, and enters only directories with __init__.py. For other tests, change it to pytest"}
	} else {
		jobs.run = []string{y.pytestLine()}
		test.Reports = []string{pytestReport}
		wanted.add(y.pytestRequirements()...)
	}
	unknown := wanted.addTests(y, jobs.out != "")
	if len(wanted.foreign) > 0 {
		p.Untested = fmt.Sprintf("they need %s, which gavel cannot pin, because no index has it", words.Paths(wanted.foreign))
		return
	}
	jobs.tests = t.needsOf(wanted.list, "requirements-test", slices.Concat(t.pinned(testRequirements...), t.pinned("requirements.txt", hashedRequirements)))
	if len(unknown) > 0 {
		test.Notes = append(test.Notes, fmt.Sprintf("the tests import %s, which no requirement names. If the job test lacks such a module, add its package to the project's requirements", words.Paths(unknown)))
	}
	jobs.inPlace = t.isFile("setup.py") && !t.isDir("src") && strings.Contains(t.text("setup.py"), "ext_modules")
	jobs.fromSource = t.isDir("src") && coverageOfSource.MatchString(y.settings())
	p.Test = test
}

// testSteps returns the shell lines that install what the tests need. They install a package too, because tests may need its
// metadata, generated files or compiled modules. It replaces a release of itself that pytest needs. `prepare` are the
// lines that let its backend run, and buildPip is the pip that finds the backend.
func (y *pythonJobs) testSteps(prepare []string, buildPip string) []string {
	enter, pip := y.tests.environment(testsDir)
	if y.out == "" {
		return enter
	}
	steps := slices.Clone(prepare)
	if y.inPlace {
		steps = append(steps, "python3 setup.py --quiet build_ext --inplace")
	}
	steps = append(steps, buildPip+" wheel --quiet --no-deps --no-build-isolation --wheel-dir /tmp/wheel .")
	if len(y.backendPath) > 0 {
		steps = append(steps, "unset PYTHONPATH")
	}
	steps = append(append(steps, enter...), pip+" install --quiet --no-deps --force-reinstall /tmp/wheel/*.whl")
	if y.fromSource {
		steps = append(steps, `export PYTHONPATH="$PWD/src"`)
	}
	return steps
}

// pytestReport is the JUnit file that pytest writes.
const pytestReport = "junit.xml"

// pytestLine returns the shell line that runs pytest.
func (y *pythonTests) pytestLine() string {
	command := "python3 -m pytest --junitxml=" + pytestReport
	settings := y.settings()
	missed := slices.DeleteFunc(slices.Clone(y.files), func(name string) bool { return pytestFile.MatchString(path.Base(name)) })
	if settings == "" && len(missed) > 0 || len(missed) == len(y.files) && !strings.Contains(settings, "python_files") {
		command += " -o 'python_files=test*.py *_test.py'"
	}
	return command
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
