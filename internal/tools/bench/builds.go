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
)

// build is a target of the workspace. Each of its actions depends on the file salt, so a new salt
// makes all of them run.
type build struct {
	name    string // of the target; its output is NAME.out
	actions int
	// want returns the output for a salt. It is nil if only a compiler knows the output, which
	// is then that of the first local build, followed by the salt.
	want func(salt string) string
}

var builds = []build{
	{"c", cFiles + 1, nil},
	{"wide", wideActions + 1, func(salt string) string { return numbered(wideActions, salt+"%d\n") }},
	{"many", manyActions + 1, func(salt string) string { return numbered(manyActions, salt+"%d\n") }},
	{"chain", chainActions, func(salt string) string { return salt + numbered(chainActions, "%d\n") }},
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
	before := "salt"
	for i := range chainActions {
		name := fmt.Sprint("chain", i)
		if i == chainActions-1 {
			name = "chain"
		}
		rules += fmt.Sprintf(`genrule(name="%[2]s", srcs=["%[3]s"], outs=["%[2]s.out"], `+echo, i, name, before)
		before = name
	}
	files := map[string]string{
		"WORKSPACE": "",
		"BUILD":     rules,
		"mix.h":     "static inline unsigned mix(unsigned x, unsigned k) { return (x ^ x >> 7) * k + (x << 3); }\n",
	}
	for i := range cFiles {
		files[fmt.Sprintf("f%d.c", i)] = cFile(i)
	}
	files["f0.c"] += "int main(void) { return 0; }\n"
	return files
}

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
