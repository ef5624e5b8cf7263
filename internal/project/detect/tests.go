package detect

import (
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"

	"gavel/internal/base/lazyregexp"
)

// Test describes how a project's tests are run. They use the environment variables, lock files and tools of the
// project's build.
type Test struct {
	// Command builds what the tests need, and runs them. It fails if it finds no test, unless Notes says otherwise.
	Command []string `json:"command"`
	Reports []string `json:"reports,omitempty"` // JUnit files that Command writes, or their directories
	Tools   []Tool   `json:"tools,omitempty"`   // that Command runs besides the project's
	Locks   []string `json:"locks,omitempty"`   // if not empty, they replace the project's
	Notes   []string `json:"notes,omitempty"`   // what people should know about the tests' job
	// Commitless says that no file shows a use of git or of the commit's time by Command.
	Commitless bool `json:"commitless,omitempty"`

	script string // the project's own script that Command runs, if any
}

// scriptTest returns a Test that runs shell lines, and stops at the first that fails.
func scriptTest(steps []string, more ...string) *Test {
	all := slices.Concat(steps, more)
	if len(all) == 1 {
		return &Test{Command: []string{"sh", "-ec", all[0]}}
	}
	return &Test{Command: []string{"sh", "-ec", lines(all...)}}
}

// failForNoTest is the shell command that ends a job whose runner has succeeded without a test.
const failForNoTest = `{ echo 'error: no test ran'; exit 1; }`

// logged returns the shell lines that run a command, and copy its output into the file $log. They fail if the command
// fails. A plain pipe would lose its status outside a job, where the shell has no pipefail.
func logged(command string) []string {
	return []string{"log=$(mktemp)", "{ " + command + ` 2>&1 || touch "$log.failed"; } | tee "$log"`, `test ! -e "$log.failed"`}
}

// mustPrint returns the shell lines that run a command, and fail unless a line of its output matches a pattern of grep -E.
func mustPrint(command, pattern string) []string {
	return append(logged(command), fmt.Sprintf(`grep -Eq '%s' "$log" || %s`, pattern, failForNoTest))
}

// mustNotPrint is like mustPrint, but fails if a line matches.
func mustNotPrint(command, pattern string) []string {
	return append(logged(command), fmt.Sprintf(`! grep -Eq '%s' "$log" || %s`, pattern, failForNoTest))
}

// reportedTest returns a Test that runs shell lines, and fails unless one of the JUnit reports then has a test. It
// first removes the reports, because those of an earlier run may have been committed.
func reportedTest(reports []string, steps ...string) *Test {
	steps = append([]string{"rm -rf " + Line(reports)}, steps...)
	test := scriptTest(steps, "grep -rqs '<testcase' "+Line(reports)+" || "+failForNoTest)
	test.Reports = reports
	return test
}

// emptyRuns lists the runners that a project's own script may call, and that succeed without a test. `prints` is a pattern of
// grep -E for their output in that case. The runners with no pattern fail by themselves.
var emptyRuns = []struct {
	called *lazyregexp.Regexp
	prints string
}{
	{lazyregexp.New(`\bnode\b.* --test\b|\btape\b`), `^[^ ]+ tests 0$`},
	{lazyregexp.New(`\b_?mocha\b`), `^ +0 passing`},
	{lazyregexp.New(`--passWithNoTests\b|\b(jest|vitest)\b`), `^No test(s| files) found`}, // their configuration may have passWithNoTests too
	{lazyregexp.New(`-m unittest\b`), `^Ran 0 tests`},
	{lazyregexp.New(`\bctest\b`), `^No tests were found`},
	{lazyregexp.New(`\bmeson test\b`), `^No tests defined`},
	{lazyregexp.New(`\b(pytest|ava|jasmine)\b`), ""},
}

// ownTest returns a Test whose last command runs a script of the project. text is that script. The Test fails if the
// command prints one of the patterns in `empty`, or if a known runner says that it found no test.
func ownTest(steps []string, command, text string, empty ...string) *Test {
	known := false
	for _, runner := range emptyRuns {
		if !runner.called.MatchString(text) {
			continue
		}
		known = true
		if runner.prints != "" {
			empty = append(empty, runner.prints)
		}
	}
	test := scriptTest(steps, command)
	if len(empty) > 0 {
		test = scriptTest(steps, mustNotPrint(command, strings.Join(empty, "|"))...)
	}
	test.script = text
	if !known {
		test.Notes = []string{fmt.Sprintf("gavel cannot count the tests of `%s`, so make sure that it fails if it finds none", command)}
	}
	return test
}

// isPlaceholder reports whether a script only prints and exits, as the script test that npm init writes does.
func isPlaceholder(text string) bool {
	if strings.ContainsAny(text, "`$") { // the text does not show what these run
		return false
	}
	calls := readScript(text).calls
	if len(calls) == 0 { // also a script that cannot be parsed
		return strings.TrimSpace(cmakeComment.ReplaceAllString(text, "")) == ""
	}
	return !slices.ContainsFunc(calls, func(words []string) bool {
		return !slices.Contains([]string{"echo", "printf", "exit", "true", "false", ":"}, words[0])
	})
}

// search calls visit with the beginning of each file below dir whose name is wanted, until visit returns true. It
// reports whether visit did. It also returns true if there are too many files to read them all.
func (t *tree) search(dir string, wanted func(name string) bool, visit func(name string, head []byte) bool) (found bool) {
	own, read := &tree{files: t.files, everywhere: t.everywhere}, 0 // each search has the whole limit of directories
	own.walk(dir, func(at string, entries []fs.DirEntry) bool {
		for _, e := range entries {
			if found || !e.Type().IsRegular() || !wanted(e.Name()) {
				continue
			}
			name := path.Join(at, e.Name())
			head, _ := t.head(name, maxSearchedBytes) // a file that cannot be read shows nothing
			read++
			found = visit(name, head) || read > maxSearchedFiles
		}
		return !found
	})
	return found || own.dirs > maxDirs
}

// contains reports whether a file below dir has one of the endings, and matches a pattern. It also returns true if
// there are too many files to tell.
func (t *tree) contains(dir string, pattern *lazyregexp.Regexp, endings ...string) bool {
	wanted := func(name string) bool { return hasEnding(name, endings...) }
	return t.search(dir, wanted, func(_ string, head []byte) bool { return pattern.Match(head) })
}

func hasEnding(name string, endings ...string) bool {
	return slices.ContainsFunc(endings, func(end string) bool { return strings.HasSuffix(name, end) })
}

// goTest matches a function that go test runs. An example runs only if it states its output.
var goTest = lazyregexp.New(`(?m)^func (Test|Fuzz)\w*\(\w* ?\*[\w.]*[TF]\)|(?i:// ?(unordered )?output:)`)

// setTest sets a Test that runs go test in all modules. It turns vet off, because the vet of a newer Go refuses to
// run tests that passed before.
func (g *goProject) setTest(p *Project) {
	tested := g.search(".", func(name string) bool { return hasEnding(name, "_test.go") }, func(name string, head []byte) bool {
		dir := path.Dir(name)
		for dir != "." && !g.isFile(dir+"/go.mod") {
			dir = path.Dir(dir)
		}
		return g.modules[dir] != nil && goTest.Match(head) && isBuiltFor("linux", path.Base(name), head)
	})
	if !tested {
		p.Untested = "no file *_test.go of the module has a test that needs no build tag"
		return
	}
	var packages []string
	for _, dir := range sortedKeys(g.modules) {
		packages = append(packages, "./"+path.Join(dir, "..."))
	}
	p.Test = scriptTest(mustPrint("go test -vet=off "+Line(packages), `^ok.*[^]]$`)) // other lines end in [no tests to run] or [no test files]
}

var (
	rustTest = lazyregexp.New(`#\[(\w+::)*(test|rstest|test_case|quickcheck)\b|include_str!\(.*README`)
	// rustFence matches the start or the end of a block of code in a documentation comment.
	rustFence = lazyregexp.New("(?m)^\\s*//[/!]\\s*```(.*)$")
)

// hasRustTest reports whether a source file has a test, or an example that cargo test runs or compiles.
func hasRustTest(_ string, head []byte) bool {
	for i, fence := range rustFence.FindAllSubmatch(head, -1) {
		if i%2 == 0 && slices.Contains([]string{"", "rust", "no_run", "should_panic"}, strings.TrimSpace(string(fence[1]))) {
			return true
		}
	}
	return rustTest.Match(head)
}

// setTest sets a Test that runs cargo test.
func (c *crates) setTest(p *Project) {
	command := "cargo test --no-fail-fast"
	if c.isFile("Cargo.lock") {
		command += " --locked"
	}
	if c.root["workspace"] != nil { // cargo would test only the top package, or the default members
		command += " --workspace"
	}
	switch {
	case slices.ContainsFunc(c.root.tables("test"), func(t table) bool { return t["harness"] == false }):
		p.Test = ownTest(nil, command, "")
	case c.search(".", func(name string) bool { return hasEnding(name, ".rs") }, hasRustTest):
		p.Test = scriptTest(mustPrint(command, `^test result: ok\. [1-9]`))
	default:
		p.Untested = "no source file has a #[test], or an example in its documentation"
	}
}

// setTest sets a Test that runs the script test of package.json. manager is the program that runs scripts, and install is
// its command that installs the packages.
func (n *nodeProject) setTest(p *Project, manager, install string) {
	script := n.Scripts["test"]
	var steps []string
	switch {
	case script == "":
		p.Untested = "package.json has no script test"
		return
	case isPlaceholder(script):
		p.Untested = "the script test of package.json only prints a message or exits"
		return
	case p.unfit != nil && n.testsNeedPackages():
		p.Untested = "they need packages that gavel cannot fetch. " + p.unfit.Error()
		return
	case len(p.Locks) > 0:
		steps = []string{install}
	}
	if n.Scripts["build"] != "" {
		steps = append(steps, manager+" run build")
	}
	text := n.scriptText("test")
	p.Test = ownTest(steps, ciSetting(text)+manager+" run test", text)
}

var (
	onlyNode = lazyregexp.New(`^node( --test)?( [\w./*][\w./*-]*)*$`)
	// notForTests matches the paths of scripts that no test loads.
	notForTests = lazyregexp.New(`^(bench(marks?)?|examples?|docs?)/|^[^/]*\.config\.`)
)

// testsNeedPackages reports whether the tests may need other packages. They do not if node alone runs them, and the
// packages serve only other tools, such as formatters and benchmarks.
func (n *nodeProject) testsNeedPackages() bool {
	if len(n.Dependencies) > 0 || !onlyNode.MatchString(n.Scripts["test"]) || n.Scripts["build"]+n.Scripts["pretest"]+n.Scripts["posttest"] != "" {
		return true
	}
	quoted := lazyregexp.New(`["'](@[\w.-]+/)?[\w.-]+`)
	return n.search(".", func(name string) bool { return hasEnding(name, ".js", ".mjs", ".cjs", ".ts") }, func(name string, head []byte) bool {
		return !notForTests.MatchString(name) && slices.ContainsFunc(quoted.FindAll(head, -1), func(text []byte) bool { return n.DevDependencies[string(text[1:])] != nil })
	})
}

// scriptText returns a script of package.json, and the scripts that it names.
func (n *nodeProject) scriptText(script string) string {
	text := n.Scripts[script]
	for _, name := range sortedKeys(n.Scripts) {
		if name != script && slices.Contains(strings.Fields(n.Scripts[script]), name) {
			text += "\n" + n.Scripts[name]
		}
	}
	return text
}

// ciSetting returns the variable that a script of tests needs before its command, or "".
func ciSetting(script string) string {
	if strings.Contains(script, "react-scripts") { // it would wait for changes
		return "CI=true "
	}
	return ""
}

// javaTestDirs returns those of the modules' directories that have sources of tests.
func (t *tree) javaTestDirs(modules []string) []string {
	anything := lazyregexp.New("")
	return slices.DeleteFunc(modules, func(dir string) bool {
		return !t.contains(path.Join(dir, "src/test"), anything, ".java", ".kt", ".groovy", ".scala")
	})
}

// setJavaTest sets a Test that runs a command of Maven or Gradle, which writes JUnit files into the directory `reports` of
// each tested module. Maven's failIfNoTests would fail each module without tests, and would not notice skipTests.
func setJavaTest(p *Project, command, tested []string, reports string) {
	if len(tested) == 0 {
		p.Untested = "no module has sources in src/test"
		return
	}
	var dirs []string
	for _, dir := range tested {
		dirs = append(dirs, path.Join(dir, reports))
	}
	p.Test = reportedTest(dirs, strings.Join(command, " "))
	p.Test.Reports = dirs[:min(len(dirs), maxReports)]
}

// setTest sets a Test that runs make test or make check. The Test runs the build's steps first, because few Makefiles
// declare what their tests need.
func (m *makefile) setTest(p *Project, file string, steps ...string) {
	p.Untested = file + " has no target test or check that runs anything"
	for _, target := range []string{"test", "check", "tests"} {
		r := m.rules[target]
		if r == nil {
			continue
		}
		recipes := m.recipesOf(target, map[string]bool{})
		if len(r.needs) == 0 && isPlaceholder(recipes) || m.onlyCompiles(target, r) {
			continue
		}
		command := "make " + target
		if !slices.Contains(m.phony, target) && m.exists(target) { // make would say that the directory is up to date
			command = fmt.Sprintf("make --eval '.PHONY: %s' %[1]s", target)
		}
		var empty []string
		if r.recipe == "" || conditional.MatchString(m.text) {
			empty = []string{fmt.Sprintf(`^make: (Nothing to be done for .%s.|.%[1]s. is up to date)`, target)}
		}
		p.Test, p.Untested = ownTest(steps, command, recipes, empty...), ""
		return
	}
}

var (
	// conditional matches the start of a part of a Makefile that make may leave out.
	conditional = lazyregexp.New(`(?m)^ *ifn?(eq|def)\b`)
	compiles    = lazyregexp.New(`^(\$[({](CC|CXX|LD|LINK[.\w]*)[)}]|gcc|cc|clang|[gc]\+\+|clang\+\+)\s[^;&|]*$`)
)

// onlyCompiles reports whether a target's recipe compiles a program, and does not run it.
func (m *makefile) onlyCompiles(target string, r *rule) bool {
	if r.recipe == "" {
		return !slices.Contains(m.phony, target) && m.hasImplicitRule(target)
	}
	for line := range strings.Lines(r.recipe) {
		if !compiles.MatchString(strings.Trim(line, "@-+ \t\n")) {
			return false
		}
	}
	return true
}

// recipesOf returns the recipes of a target, and of the targets that it needs.
func (m *makefile) recipesOf(target string, seen map[string]bool) string {
	r := m.rules[target]
	if r == nil || seen[target] || len(seen) > maxScripts {
		return ""
	}
	seen[target] = true
	text := m.expandRecipe(target, r)
	for need := range strings.FieldsSeq(m.expand(strings.Join(r.needs, " "))) {
		text += "\n" + m.recipesOf(need, seen)
	}
	return text
}

var (
	automakeTests = lazyregexp.New(`(?m)^\s*TESTS\s*\+?=[ \t]*[^\s#]`)
	automakeOwn   = lazyregexp.New(`(?m)^check(-local)?\s*:`)
	enableOption  = lazyregexp.New(`AC_ARG_ENABLE\(\s*\[?([\w-]+)`)
)

// setAutomakeTest sets a Test that runs make check. prepare lists the steps before ./configure.
func (t *tree) setAutomakeTest(p *Project, prepare []string) {
	configure := "./configure"
	for _, m := range enableOption.FindAllStringSubmatch(t.text(t.first("configure.ac", "configure.in")), -1) {
		if isTestOption(m[1]) {
			configure += " --enable-" + m[1]
		}
	}
	steps := slices.Concat(prepare, []string{configure, `make -j "$(nproc)"`})
	const check = "make check VERBOSE=1"
	switch {
	case t.contains(".", automakeOwn, ".am", "local.mk"):
		p.Test = ownTest(steps, check, "")
	case t.contains(".", automakeTests, ".am", "local.mk"):
		p.Test = scriptTest(steps, mustPrint(check, `^(PASS|XFAIL): `)...)
	default:
		p.Untested = "no Makefile.am has TESTS or check-local"
	}
}

var stopsAtFailure = lazyregexp.New(`^#!.* -[a-z]*e`)

// setScriptTest sets a Test that runs the project's build.sh, and then its script for tests.
func (t *tree) setScriptTest(p *Project) {
	file := t.first("test.sh", "tests.sh", "check.sh", "run-tests.sh", "run_tests.sh", "runtests.sh", "test/run.sh", "tests/run.sh")
	if file == "" || isPlaceholder(t.text(file)) {
		p.Untested = "there is no script such as test.sh that runs anything"
		return
	}
	text := t.text(file)
	command := shellOf(text)
	if stopsAtFailure.MatchString(text) { // a shell ignores that line if it gets the script as an argument
		command += " -e"
	}
	p.Test = ownTest([]string{Line(p.Command)}, command+" "+file, text)
	p.Test.Tools = calledTools(text)
}
