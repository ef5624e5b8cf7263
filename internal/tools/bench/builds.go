package main

import (
	"fmt"
	"strings"
)

const (
	cFiles       = 34
	wideActions  = 500
	manyActions  = 1000
	chainActions = 50
	cppFiles     = 20
	cppHeaders   = 300
	deepActions  = 20
	deepInputs   = 5000
	deepLevels   = 12
	largeBytes   = 200_000_000
)

// build is a target of the workspace. Each of its actions depends on the file salt, so a new salt
// makes all of them run.
type build struct {
	name    string // of the target; its output is NAME.out
	actions int
	serial  bool // its actions run one after the other
	// want returns the output for a salt. It is nil if only a compiler knows the output, which
	// is then that of the first local build, with the new salt in place of its salt.
	want func(salt string) string
}

var builds = []build{
	{"c", cFiles + 1, false, nil},
	{"wide", wideActions + 1, false, func(salt string) string { return numbered(wideActions, salt+"%d\n") }},
	{"many", manyActions + 1, false, func(salt string) string { return numbered(manyActions, salt+"%d\n") }},
	{"chain", chainActions, true, func(salt string) string { return salt + numbered(chainActions, "%d\n") }},
	{"cpp", cppFiles + 1, false, nil},
	{"abseil", 0, false, nil}, // addAbseil counts its actions
	{"deep", deepActions, true, func(salt string) string { return salt + numbered(deepActions, "%d\n") }},
	{"large", 1, false, func(salt string) string { return salt }},
}

func (b build) String() string { return b.name }

// numbered repeats a format for the numbers from 0 to n-1.
func numbered(n int, format string) string {
	var all strings.Builder
	for i := range n {
		fmt.Fprintf(&all, format, i)
	}
	return all.String()
}

// echo ends the rule of a short action.
const echo = `cmd="(cat $<; echo %[1]d) >$@")` + "\n"

// sideBySide returns the rules of n short actions, and of one that joins their outputs.
func sideBySide(name string, n int) string {
	return strings.ReplaceAll(numbered(n, `genrule(name="NAME%[1]d", srcs=["salt"], outs=["NAME%[1]d.txt"], `+echo)+
		`genrule(name="NAME", srcs=[`+numbered(n, `"NAME%d.txt", `)+`], outs=["NAME.out"], cmd="cat $(SRCS) >$@")`+"\n", "NAME", name)
}

// sources returns the files of the workspace by name.
func sources() map[string]string {
	rules := numbered(cFiles, `genrule(name="c%[1]d", srcs=["f%[1]d.c", "mix.h", "salt"], outs=["c%[1]d.o"], cmd="cc -O2 -c f%[1]d.c -o $@")`+"\n") +
		`genrule(name="c", srcs=[` + numbered(cFiles, `"c%d.o", `) + `"salt"], outs=["c.out"], cmd="cc` + numbered(cFiles, " $(location c%d.o)") + ` -o $@ -lm && cat salt >>$@")` + "\n" +
		sideBySide("wide", wideActions) + sideBySide("many", manyActions)
	rules += chain("chain", chainActions, "", "") + cppRules() + largeRule +
		chain("deep", deepActions, strings.Repeat("d/", deepLevels-3), ` + glob(["tree/**"])`) // bazel-out/CONFIGURATION/bin are three levels
	files := map[string]string{
		"WORKSPACE": "",
		"BUILD":     rules,
		"mix.h":     "static inline unsigned mix(unsigned x, unsigned k) { return (x ^ x >> 7) * k + (x << 3); }\n",
	}
	for i := range cFiles {
		files[fmt.Sprintf("f%d.c", i)] = cFile(i)
	}
	files["f0.c"] += "int main(void) { return 0; }\n"
	for i := range deepInputs {
		files[fmt.Sprintf("tree/%s%d/input%d", strings.Repeat("d/", i%(deepLevels-1)), i%47, i)] = fmt.Sprintln(i)
	}
	for i := range cppHeaders {
		files[cppHeader(i)] = fmt.Sprintf("#pragma once\n#include <vector>\n#include %q\ntemplate <class T> T h%d(std::vector<T> v) { v.push_back(%[2]d); return v[v.size() / 2]; }\n", cppHeader(i/2), i)
	}
	for i := range cppFiles {
		for h := i; h < cppHeaders; h += cppFiles {
			files[fmt.Sprintf("g%d.cc", i)] += fmt.Sprintf("#include %q\nlong g%d(long x) { return h%[2]d<long>({x}) + h%[2]d<int>({1}); }\n", cppHeader(h), h)
		}
	}
	files["g0.cc"] += "int main() {}\n"
	return files
}

// chain returns the rules of n short actions, of which each reads the output of the one before. Outputs lie in dir,
// and more adds to the list of each action's inputs.
func chain(name string, n int, dir, more string) (rules string) {
	before := "salt"
	for i := range n {
		target, out := fmt.Sprint(name, i), fmt.Sprint(dir, name, i, ".out")
		if i == n-1 {
			target, out = name, name+".out"
		}
		rules += fmt.Sprintf(`genrule(name=%q, srcs=[%q]%s, outs=[%q], cmd="(cat $(location %[2]s); echo %[5]d) >$@")`+"\n", target, before, more, out, i)
		before = target
	}
	return rules
}

func cppHeader(i int) string { return fmt.Sprintf("include/library%d/part%d/h%d.h", i%5, i%7, i) }

func cppRules() string {
	return numbered(cppFiles, `genrule(name="g%[1]d", srcs=["g%[1]d.cc", "salt"] + glob(["include/**"]), outs=["g%[1]d.o"], cmd="c++ -O2 -I. -c g%[1]d.cc -o $@")`+"\n") +
		`genrule(name="cpp", srcs=[` + numbered(cppFiles, `"g%d.o", `) + `"salt"], outs=["cpp.out"], cmd="c++` + numbered(cppFiles, " $(location g%d.o)") + ` -o $@ && cat salt >>$@")` + "\n"
}

// largeRule makes an output that follows from the salt, and that nothing compresses.
var largeRule = fmt.Sprintf(`genrule(name="large", srcs=["salt"], outs=["large.out", "large.bin"], `+
	`cmd="cp salt $(location large.out); head -c %d /dev/zero | openssl enc -aes-128-ctr -nosalt -pbkdf2 -pass file:salt >$(location large.bin)")`+"\n", largeBytes)

// cFile returns a source that takes from a twentieth of a second to compile, for the first, to about one.
func cFile(i int) string {
	const function = `unsigned f%d_%d(unsigned *v, int n) {
	unsigned s = %[2]d;
	for (int a = 0; a < n; a++)
		switch (v[a] %% 3) {
		case 0: s = mix(s, %du); break;
		case 1: v[a] += s / %d; break;
		default: s ^= v[n - a - 1];
		}
	return s;
}
`
	text := "#include \"mix.h\"\n"
	for j := range 5 + i*i/8 {
		text += fmt.Sprintf(function, i, j, i+j, j+3)
	}
	return text
}
