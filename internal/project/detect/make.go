package detect

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"

	"gavel/internal/base/lazyregexp"
)

// makefile holds the variables and rules that can be read from a Makefile's text without running anything.
type makefile struct {
	*tree
	vars    map[string]string
	rules   map[string]*rule
	phony   []string
	first   string // target
	pattern []string
	text    string
	visited int
}

type rule struct {
	needs  []string
	recipe string
}

var (
	makeVariable = lazyregexp.New(`^(?:export\s+|override\s+)?([A-Za-z0-9_.-]+)\s*(\?=|\+=|::?=|=)\s*(.*)$`)
	makeRule     = lazyregexp.New(`^([^\s:=#][^:=#]*?)\s*::?(?:[^=]|$)`)
	makeUse      = lazyregexp.New(`\$\(([A-Za-z0-9_.-]+)\)|\$\{([A-Za-z0-9_.-]+)\}`)
)

func readMakefile(t *tree, text string) *makefile {
	m := &makefile{tree: t, vars: map[string]string{"CURDIR": ".", "RM": "rm -f"}, rules: map[string]*rule{}}
	m.parse(text)
	return m
}

// outputs returns the files that make produces when it is run without a target.
func (m *makefile) outputs() []string {
	return outermostPaths(m.productsOf(cmp.Or(m.expand(m.vars[".DEFAULT_GOAL"]), m.first)))
}

func lookMake(t *tree, file string) *Project {
	m := readMakefile(t, t.text(file))
	p := &Project{Command: []string{"make"}, Outputs: m.outputs(), Tools: append(tools("make"), m.tools()...)}
	m.setTest(p, file, "make")
	installs := m.rules["install"] != nil && strings.Contains(m.text, "DESTDIR")
	if installs && slices.ContainsFunc(p.Tools, func(t Tool) bool { return t.Program == "cc" || t.Program == "c++" }) {
		p.Release = m.release(p)
	}
	if len(p.Outputs) > 0 && (len(p.Outputs) <= maxNamed || !installs && len(p.Outputs) <= maxOutputs) {
		return p
	}
	p.Outputs = nil
	if installs {
		to := t.installDir()
		p.Command = []string{"sh", "-c", fmt.Sprintf(`make && make install DESTDIR="$PWD/%s"`, to)}
		p.Outputs, p.Tree = []string{to}, true
	}
	return p
}

// parse reads the variables and rules of a Makefile. It does not evaluate conditionals, so the lines of both branches
// are read.
func (m *makefile) parse(text string) {
	m.text = strings.ReplaceAll(text, "\\\n", " ")
	var now []*rule
	for line := range strings.Lines(m.text) {
		line = strings.TrimRight(line, " \t\n")
		if recipe, ok := strings.CutPrefix(line, "\t"); ok {
			for _, r := range now {
				r.recipe += recipe + "\n"
			}
			continue
		}
		line, _, _ = strings.Cut(line, "#")
		if v := makeVariable.FindStringSubmatch(strings.TrimSpace(line)); v != nil {
			m.set(v[1], v[2], strings.TrimSpace(v[3]))
			continue
		}
		if strings.TrimSpace(line) == "" || line[0] == ' ' {
			continue
		}
		if makeRule.MatchString(line) {
			now = m.addRule(line)
		}
	}
}

func (m *makefile) set(name, how, value string) {
	old, known := m.vars[name]
	switch {
	case how == "+=":
		value = old + " " + value
	case known && how == "?=":
		return
	}
	if len(value) <= maxHeadBytes {
		m.vars[name] = value
	}
}

// addRule records a rule line, and returns the rules to which the recipe lines below it belong.
func (m *makefile) addRule(line string) (now []*rule) {
	head, tail, _ := strings.Cut(line, ":")
	needs, recipe, _ := strings.Cut(strings.TrimPrefix(tail, ":"), ";")
	needs, _, _ = strings.Cut(needs, "|")
	for target := range strings.FieldsSeq(m.expand(head)) {
		switch {
		case target == ".PHONY":
			m.phony = append(m.phony, strings.Fields(m.expand(needs))...)
			continue
		case strings.Contains(target, "%"):
			m.pattern = append(m.pattern, target)
			continue
		case strings.HasPrefix(target, ".") && !strings.Contains(target, "/"):
			continue
		}
		if m.first == "" {
			m.first = target
		}
		r := m.rules[target]
		if r == nil {
			r = &rule{}
			m.rules[target] = r
		}
		r.needs = append(r.needs, strings.Fields(needs)...)
		r.recipe += recipe
		now = append(now, r)
	}
	return now
}

// expand replaces make variables in text by their values. It leaves variables with unknown values as written.
func (m *makefile) expand(text string) string {
	for range 10 { // values name other variables
		next := makeUse.ReplaceAllStringFunc(text, func(use string) string {
			if value, ok := m.vars[use[2:len(use)-1]]; ok {
				return value
			}
			return use
		})
		if next == text || len(next) > maxHeadBytes {
			break
		}
		text = next
	}
	return text
}

// actions lists the usual names of targets that are not files, even if the Makefile does not declare them .PHONY.
var actions = []string{"all", "build", "default", "compile", "release", "dist", "install", "test", "check", "clean", "help", "run"}

// productsOf returns the files that make produces for a target, without intermediate files.
func (m *makefile) productsOf(target string) (files []string) {
	if m.visited++; m.visited > maxEntries || target == "" || strings.Contains(target, "$") {
		return nil
	}
	r := m.rules[target]
	if m.isFileTarget(target, r) {
		return []string{path.Clean(target)}
	}
	if r == nil {
		return nil
	}
	files = writtenBy(m.expandRecipe(target, r))
	if len(files) > 0 {
		return files
	}
	for need := range strings.FieldsSeq(m.expand(strings.Join(r.needs, " "))) {
		files = append(files, m.productsOf(need)...)
	}
	return files
}

// isFileTarget reports whether a target is a file that its rule creates. A recipe that does not mention its target is assumed
// to create no such file.
func (m *makefile) isFileTarget(target string, r *rule) bool {
	switch {
	case !isSafePath(target), slices.Contains(m.phony, target), r != nil && slices.Contains(actions, target):
		return false
	case r == nil, r.recipe == "":
		return m.hasImplicitRule(target)
	}
	recipe, target := m.expandRecipe(target, r), path.Clean(target)
	written := writtenBy(recipe)
	named := slices.ContainsFunc(append(strings.Fields(recipe), written...), func(word string) bool { return path.Clean(word) == target })
	if !named && slices.ContainsFunc(written, func(file string) bool { return strings.HasSuffix(file, "/"+target) }) {
		return false // as with -o bin/$@
	}
	return strings.Contains(recipe, path.Base(target))
}

// expandRecipe returns a rule's recipe as the shell would receive it, with make's variables expanded.
func (m *makefile) expandRecipe(target string, r *rule) string {
	var out strings.Builder
	for line := range strings.Lines(r.recipe) {
		out.WriteString(strings.TrimLeft(line, "@-+ \t"))
	}
	needs := strings.Fields(m.expand(strings.Join(r.needs, " ")))
	first := ""
	if len(needs) > 0 {
		first = needs[0]
	}
	return m.expand(strings.NewReplacer("$@", target, "$<", first, "$^", strings.Join(needs, " "), "$$", "$").Replace(out.String()))
}

// hasImplicitRule reports whether make can build a file without an explicit rule: from a source file of the same name, or by a
// pattern rule with %.
func (m *makefile) hasImplicitRule(target string) bool {
	for _, ending := range []string{".c", ".cc", ".cpp", ".C", ".sh", ".o"} {
		if m.isFile(path.Clean(target) + ending) {
			return true
		}
	}
	return slices.ContainsFunc(m.pattern, func(p string) bool {
		before, after, _ := strings.Cut(p, "%")
		return len(target) > len(before)+len(after) && strings.HasPrefix(target, before) && strings.HasSuffix(target, after)
	})
}

// toolWords maps each tool to a pattern that matches its use in a Makefile.
var toolWords = map[string]*lazyregexp.Regexp{
	"cc":         lazyregexp.New(`\$[({]CC[)}]|(?m:^\t\W*(?:gcc|cc|clang)\s)`),
	"c++":        lazyregexp.New(`\$[({]CXX[)}]|(?m:^\t\W*(?:g\+\+|c\+\+|clang\+\+)\s)`),
	"go":         lazyregexp.New(`(?m:^\t.*\bgo (?:build|install)\b)`),
	"cargo":      lazyregexp.New(`(?m:^\t.*\bcargo\s)`),
	"cmake":      lazyregexp.New(`(?m:^\t.*\bcmake\s)`),
	"npm":        lazyregexp.New(`(?m:^\t.*\bnpm\s)`),
	"python3":    lazyregexp.New(`(?m:^\t.*\bpython3\s)`),
	"bison":      lazyregexp.New(`(?m:^\t.*\b(?:bison|yacc)\s)|\$[({]YACC[)}]`),
	"flex":       lazyregexp.New(`(?m:^\t.*\b(?:flex|lex)\s)|\$[({]LEX[)}]`),
	"pkg-config": lazyregexp.New(`\bpkg-config\s`),
}

// tools returns the tools that the recipes run, and the compilers that make's built-in rules need for the project's
// sources.
func (m *makefile) tools() []Tool {
	var names []string
	for _, name := range sortedKeys(toolWords) {
		if toolWords[name].MatchString(m.text) {
			names = append(names, name)
		}
	}
	if !hasAny(names, "cc", "c++") && len(m.match(".", ".c", ".cc", ".cpp"))+len(m.match("src", ".c", ".cc", ".cpp")) > 0 {
		return append(tools(names...), m.compilers()...)
	}
	return tools(names...)
}
