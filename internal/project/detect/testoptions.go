package detect

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"gavel/internal/base/lazyregexp"
)

// option is a switch that a project of CMake or Meson declares.
type option struct {
	values map[bool]string // the words that turn it on and off
	known  bool            // the files show its default
	on     bool            // by default
}

// setting is the state of an option that a condition demands.
type setting struct {
	name string
	on   bool
}

// guards follows the conditions in the files of CMake or Meson, and records the settings under which each test is added.
type guards struct {
	options map[string]option
	open    [][]setting // of each if around the current line
	rest    []setting   // hold for the rest of the current file, which has returned otherwise
	always  []setting   // all tests need them
	tests   [][]setting
}

func (g *guards) current() []setting { return append(slices.Concat(g.open...), g.rest...) }

// branch handles the keywords if, elseif, else and endif. condition has the settings that an if or elseif demands.
func (g *guards) branch(keyword string, condition []setting) {
	last := len(g.open) - 1
	switch {
	case keyword == "if":
		g.open = append(g.open, condition)
	case last < 0:
	case keyword == "endif":
		g.open = g.open[:last]
	case keyword == "else":
		g.open[last] = opposite(g.open[last])
	default:
		g.open[last] = condition
	}
}

// opposite returns the settings under which a condition is false, if there is only one way to make it false.
func opposite(condition []setting) []setting {
	if len(condition) != 1 {
		return nil
	}
	return []setting{{condition[0].name, !condition[0].on}}
}

// leave handles a command that ends the current file.
func (g *guards) leave() {
	if len(g.open) > 0 {
		g.rest = append(g.rest, opposite(g.open[len(g.open)-1])...)
	}
}

// enter prepares for the lines of another file. The caller must call the result after the last of them.
func (g *guards) enter() (restore func()) {
	open, rest := slices.Clone(g.open), slices.Clone(g.rest)
	return func() { g.open, g.rest = open, rest }
}

func (g *guards) addTest() {
	if len(g.tests) < maxEntries && len(g.open) < maxScripts {
		g.tests = append(g.tests, g.current())
	}
}

var (
	testOption = lazyregexp.New(`(?i)^([a-z0-9]+[_-]|.*(build|enable|with|include)[_-]?)?(unit[_-]?)?test(s|ing|suite)?([_-]enabled?)?$`)
	offOption  = lazyregexp.New(`(?i)(^|[_-])(disable|skip|no|without)[_-]`)
	// specialOption matches the options of tests that need a network, special tools or much time.
	specialOption = lazyregexp.New(`(?i)(^|[_-])(network|online|remote|integration|install(ed)?|fuzz\w*|valgrind|memcheck|coverage|slow|long|stress|` +
		`perf\w*|bench\w*|cuda|gpu|root|manual|interactive)([_-]|$)`)
)

// isTestOption reports whether an option's name says that it turns on the project's ordinary tests.
func isTestOption(name string) bool {
	return testOption.MatchString(name) && !offOption.MatchString(name) && !specialOption.MatchString(name)
}

// unmet returns the settings that a test needs, and that neither the defaults nor the chosen values give.
func (g *guards) unmet(test []setting, chosen map[string]bool) (missing []setting) {
	for _, s := range slices.Concat(g.always, test) {
		on, set := chosen[s.name]
		if !set {
			on, set = g.options[s.name].on, g.options[s.name].known
		}
		if set && on != s.on && !slices.Contains(missing, s) {
			missing = append(missing, s)
		}
	}
	return missing
}

// choose returns the flags that turn the tests on, each after a space, and the flags that further tests would need.
// It turns on the options that are named after tests. If that gives no test, it sets the fewest other options that give
// one. `reached` is false if only tests with special needs remain.
func (g *guards) choose() (flags string, further []string, reached bool) {
	chosen := map[string]bool{}
	for name, o := range g.options {
		if isTestOption(name) && !(o.known && o.on) {
			chosen[name] = true
		}
	}
	var fewest []setting
	for _, test := range g.tests {
		missing := g.unmet(test, chosen)
		unfit := slices.ContainsFunc(missing, func(s setting) bool { return specialOption.MatchString(s.name) || chosen[s.name] })
		if !unfit && (!reached || len(missing) < len(fewest)) {
			fewest, reached = missing, true
		}
	}
	for _, s := range fewest {
		chosen[s.name] = s.on
	}
	for _, name := range sortedKeys(chosen) {
		flags += " " + g.flag(setting{name, chosen[name]})
	}
	for _, test := range g.tests {
		for _, s := range g.unmet(test, chosen) {
			further = append(further, g.flag(s))
		}
	}
	slices.Sort(further)
	return flags, slices.Compact(further), reached
}

func (g *guards) flag(s setting) string {
	return "-D" + s.name + "=" + g.options[s.name].values[s.on]
}

// setTest sets the Test that `with` returns for the chosen flags. none says why there is no Test if the files add no test.
func (g *guards) setTest(p *Project, none string, with func(flags string) *Test) {
	flags, further, reached := g.choose()
	switch {
	case len(g.tests) == 0:
		p.Untested = none
	case !reached:
		p.Untested = fmt.Sprintf("they need %s, and such tests often need a network or special tools", strings.Join(further, " "))
	default:
		p.Test = with(flags)
	}
	if p.Test != nil && len(further) > 0 {
		p.Test.Notes = []string{"the job test leaves out the tests that need " + strings.Join(further, " or ")}
	}
}

var (
	cmakeValues  = map[bool]string{true: "ON", false: "OFF"}
	cmakeAddTest = lazyregexp.New(`^(\w+_)?(add|discover)_tests?$`)
)

// readTestCommand records what a command of CMake means for the tests. dir is the directory that CMake is in.
func (c *cmakeLists) readTestCommand(dir, name string, args []string) {
	g := &c.guards
	switch {
	case name == "if" || name == "elseif" || name == "else" || name == "endif":
		g.branch(name, c.condition(args))
	case name == "return":
		g.leave()
	case name == "enable_testing" || name == "include" && hasAny(args, "CTest", "Dart", "KDECMakeSettings"): // these modules call it
		if c.testDir == "" || dir == "." && c.testDir != "." {
			c.testDir, g.always = dir, g.current()
		}
		c.severalTestDirs = c.severalTestDirs || c.testDir != "." && !strings.HasPrefix(dir+"/", c.testDir+"/")
		if _, declared := g.options["BUILD_TESTING"]; name == "include" && !declared {
			c.declare("BUILD_TESTING", "ON")
		}
	case cmakeAddTest.MatchString(name):
		g.addTest()
		c.testWords = append(c.testWords, args...)
	case len(args) == 0:
	case name == "include":
		c.readIncluded(dir, args[0])
	case name == "option":
		c.declare(args[0], args[len(args)-1])
	case name == "cmake_dependent_option":
		c.declare(args[0], "${}")
	case name == "set" && len(args) > 3 && args[2] == "CACHE" && args[3] == "BOOL":
		c.declare(args[0], args[1])
	case name == "add_custom_target":
		c.checkTarget = c.checkTarget || args[0] == "check"
	case name == "add_executable" || name == "add_subdirectory":
		if hasAny(args, "EXCLUDE_FROM_ALL") {
			c.excluded = append(c.excluded, args[0])
		}
	}
}

// readIncluded reads the options and tests of a file of the project that include() names by its path, or as a module.
func (c *cmakeLists) readIncluded(dir, name string) {
	if _, below, ok := strings.Cut(name, "_DIR}/"); ok {
		name = below
	}
	file := c.first(path.Join(dir, name), path.Clean(name), "cmake/"+name+".cmake")
	if file != "" && !c.included[file] {
		c.included[file] = true
		c.readCommands(file, func(name string, args []string) { c.readTestCommand(dir, name, args) })
	}
}

// declare records an option of CMake. value is its default, or the last word of its help if it has none.
func (c *cmakeLists) declare(name, value string) {
	if fileName.MatchString(name) {
		on := slices.Contains([]string{"ON", "TRUE", "YES", "Y", "1"}, strings.ToUpper(value))
		c.guards.options[name] = option{values: cmakeValues, known: !strings.Contains(value, "$"), on: on}
	}
}

// condition returns the settings that the arguments of an if demand. A variable that is named after tests counts as
// an option, also if no file declares it.
func (c *cmakeLists) condition(args []string) (settings []setting) {
	for i, arg := range args {
		name := strings.Trim(arg, "${}()")
		before := ""
		if i > 0 {
			before = strings.Trim(args[i-1], "(")
		}
		alone := slices.Contains([]string{"", "NOT", "AND", "OR"}, before) && (i == len(args)-1 || hasAny(args[i+1:i+2], "AND", "OR"))
		if _, declared := c.guards.options[name]; alone && !declared && isTestOption(name) {
			c.declare(name, "OFF")
		}
		if alone && (!hasAny(args, "OR") || isTestOption(name)) {
			settings = append(settings, setting{name, before != "NOT"})
		}
	}
	return settings
}

// setTest sets a Test that runs ctest in the build directory out. The build type is Debug, because Release removes each
// assert().
func (c *cmakeLists) setTest(p *Project, out string) {
	if len(c.guards.tests) > 0 && c.testDir == "" {
		p.Untested = "no CMakeLists.txt calls enable_testing(), so ctest would find none"
		return
	}
	c.guards.setTest(p, "no CMakeLists.txt calls add_test()", func(flags string) *Test {
		steps := []string{"cmake -B " + out + " -DCMAKE_BUILD_TYPE=Debug" + flags, "cmake --build " + out + ` -j "$(nproc)"`}
		unbuilt := slices.DeleteFunc(slices.Clone(c.excluded), func(name string) bool { return !fileName.MatchString(name) || !hasAny(c.testWords, name) })
		if c.checkTarget && len(c.excluded) > 0 { // only that target builds the tests
			steps = append(steps, "CTEST_OUTPUT_ON_FAILURE=1 cmake --build "+out+" --target check")
		} else if len(unbuilt) > 0 {
			steps[1] += " --target all " + strings.Join(unbuilt, " ")
		}
		dir := path.Join(out, c.testDir)
		test := scriptTest(steps, "ctest --test-dir "+Line([]string{dir})+" --no-tests=error --output-on-failure --output-junit junit.xml")
		test.Reports = []string{dir + "/junit.xml"}
		return test
	})
	if p.Test != nil && c.severalTestDirs {
		p.Test.Notes = append(p.Test.Notes, "the job test runs only the tests in "+c.testDir+": call enable_testing() in the top CMakeLists.txt, and run ctest there")
	}
}

var (
	mesonKeyword    = lazyregexp.New(`^\s*(if|elif|else|endif)\b`)
	mesonTest       = lazyregexp.New(`^\s*test\s*\(`)
	mesonGetOption  = lazyregexp.New(`(\bnot\s+)?get_option\s*\(\s*'([\w-]+)'\s*\)(\.disabled\(\)|\s*[!=]=)?`)
	mesonOption     = lazyregexp.New(`(?m)^\s*option\s*\(`)
	mesonOptionName = lazyregexp.New(`^\s*'(\w[\w-]*)'`)
	mesonType       = lazyregexp.New(`\btype\s*:\s*'(\w+)'`)
	mesonValue      = lazyregexp.New(`\bvalue\s*:\s*'?(\w+)`)
)

// mesonOptions returns the project's options of the types boolean and feature.
func (t *tree) mesonOptions() map[string]option {
	options := map[string]option{}
	text := cmakeComment.ReplaceAllString(t.text(t.first("meson.options", "meson_options.txt")), "")
	top := t.text("meson.build")
	for _, args := range mesonOption.Split(text, -1) {
		name, value := firstGroup(mesonOptionName, args), firstGroup(mesonValue, args)
		o := option{known: true}
		switch firstGroup(mesonType, args) {
		case "boolean":
			o.values, o.on = map[bool]string{true: "true", false: "false"}, value != "false"
		case "feature": // with auto, the answer depends on the machine
			o.values, o.on = map[bool]string{true: "enabled", false: "disabled"}, value == "enabled"
			o.known = o.on || value == "disabled"
		default:
			continue
		}
		if strings.Contains(top, "'"+name+"="+o.values[false]+"'") { // in default_options
			o.known, o.on = true, false
		}
		options[name] = o
	}
	return options
}

// readMesonTests records the tests of the meson.build in dir, and of the subdirectories that it adds.
func (t *tree) readMesonTests(g *guards, dir string, seen map[string]bool) {
	if seen[dir] || len(seen) > maxDirs {
		return
	}
	seen[dir] = true
	defer g.enter()()
	for line := range strings.Lines(cmakeComment.ReplaceAllString(t.text(path.Join(dir, "meson.build")), "")) {
		keyword, below := firstGroup(mesonKeyword, line), path.Join(dir, firstGroup(mesonSubdir, line))
		switch {
		case keyword != "":
			g.branch(keyword, mesonCondition(line))
		case mesonTest.MatchString(line):
			g.addTest()
		case strings.Contains(line, "subdir_done("):
			g.leave()
		case isSafePath(below):
			t.readMesonTests(g, below, seen)
		}
	}
}

// mesonCondition returns the settings that the line of an if demands.
func mesonCondition(line string) (settings []setting) {
	for _, m := range mesonGetOption.FindAllStringSubmatch(line, -1) {
		if !strings.HasSuffix(m[3], "=") && (!strings.Contains(line, " or ") || isTestOption(m[2])) {
			settings = append(settings, setting{m[2], (m[1] == "") == (m[3] == "")})
		}
	}
	return settings
}

// setMesonTest sets a Test that runs meson test in the build directory out. Meson succeeds if there is no test.
func (t *tree) setMesonTest(p *Project, out string) {
	g := &guards{options: t.mesonOptions()}
	t.readMesonTests(g, ".", map[string]bool{})
	g.setTest(p, "no meson.build calls test()", func(flags string) *Test {
		if strings.Contains(t.text("meson.build"), "b_ndebug") { // it would remove each assert()
			flags += " -Db_ndebug=false"
		}
		return reportedTest([]string{out + "/meson-logs/testlog.junit.xml"}, "meson setup"+flags+" "+out, "meson compile -C "+out, "meson test --print-errorlogs -C "+out)
	})
}
