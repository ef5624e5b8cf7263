package jvm

import (
	"context"
	"io"
	"path"
	"slices"
	"strings"

	"gavel/cas"
	"gavel/cas/tree"
	"gavel/internal/base/lazyregexp"
)

// These constants limit how many scripts are read, and how much of each, so that a report is made quickly.
const (
	maxScripts     = 32        // that are read
	maxScriptBytes = 256 << 10 // of each
)

// Store is the blob store from which a build's inputs are read.
type Store interface {
	cas.Fetcher
	cas.Opener
}

// kind says which JVM a command starts.
type kind int

const (
	none kind = iota
	java
	bazel // which ignores Variable
)

var (
	javaPrograms = strings.Fields("java javac javadoc jshell mvn mvnw mvnd gradle gradlew ant sbt mill scala scalac scala-cli " +
		"kotlin kotlinc groovy groovyc lein clj clojure jruby jython jbang")
	// drivers lists programs, such as make, that run whatever the project's files specify. Their names do not show whether
	// they start a JVM.
	drivers      = strings.Fields("make gmake cmake ctest ninja meson scons just rake npm npx yarn pnpm python python3 dpkg-buildpackage")
	makefiles    = []string{"GNUmakefile", "makefile", "Makefile"}
	javaSuffixes = []string{".java", ".jar", ".class", ".kt", ".scala", ".groovy", ".clj", ".gradle", ".kts"}

	word    = lazyregexp.New(`[\w.+/-]+`)
	comment = lazyregexp.New(`(?m)^\s*#.*`)
	printed = lazyregexp.New(`\bjava\.lang\.\w|\.java:\d|Picked up \w*JAVA|OpenJDK|^> Task :|^\[INFO\] `)
)

// guessJVM guesses which JVM a command starts. It follows the command into the scripts and Makefiles that it names.
func guessJVM(ctx context.Context, store Store, f Failure) kind {
	words := wordsOf(strings.Join(f.Action.Argv, "\n"))
	if k := jvmNamedIn(words); k != none {
		return k
	}
	in := readInputs(ctx, store, f.Action.InputRoot)
	driven := false
	for read := 0; len(words) > 0; words = words[1:] {
		name := path.Base(words[0])
		driven = driven || slices.Contains(drivers, name)
		for _, file := range in.take(name) {
			if read++; read > maxScripts {
				break
			}
			more := wordsOf(readScript(ctx, store, file))
			if k := jvmNamedIn(more); k != none {
				return k
			}
			words = append(words, more...)
		}
	}
	if driven && in.hasJava || slices.ContainsFunc(f.Log, printed.MatchString) {
		return java
	}
	return none
}

func wordsOf(text string) []string { return word.FindAllString(comment.ReplaceAllString(text, ""), -1) }

// jvmNamedIn returns the kind of JVM that the programs among the words start. It ignores case, so $(JAVAC) counts too.
func jvmNamedIn(words []string) (k kind) {
	for _, w := range words {
		switch name := strings.ToLower(path.Base(w)); {
		case name == "bazel" || name == "bazelisk":
			return bazel
		case slices.Contains(javaPrograms, name):
			k = java
		}
	}
	return k
}

// inputs indexes a build's input files by their base names.
type inputs struct {
	byName  map[string][]tree.Entry // without their directories, because a script may change its own
	hasJava bool
}

// readInputs lists the files of an input tree. It returns an empty list if the tree cannot be read, because the advice
// is optional.
func readInputs(ctx context.Context, store Store, root cas.Digest) inputs {
	in := inputs{byName: map[string][]tree.Entry{}}
	loaded, err := tree.Load(ctx, store, root, tree.Limits{})
	if err != nil {
		return in
	}
	_ = loaded.Walk(func(e tree.Entry) error { // the visitor never fails
		if e.Type != tree.File {
			return nil
		}
		name, suffix := path.Base(e.Path), path.Ext(e.Path)
		in.hasJava = in.hasJava || slices.Contains(javaSuffixes, suffix)
		if slices.Contains(makefiles, name) {
			name = "make"
		}
		if slices.Contains([]string{"", ".sh", ".bash", ".mk", ".py"}, suffix) {
			in.byName[name] = append(in.byName[name], e)
		}
		return nil
	})
	return in
}

// take returns the scripts that the program `name` may run, with those nearest to the top directory first. It removes
// them from the index, so that each is read only once.
func (in inputs) take(name string) []tree.Entry {
	files := in.byName[name]
	delete(in.byName, name)
	slices.SortStableFunc(files, func(a, b tree.Entry) int { return strings.Count(a.Path, "/") - strings.Count(b.Path, "/") })
	return files
}

// readScript returns the beginning of a file, or "" if the file is not text.
func readScript(ctx context.Context, store Store, file tree.Entry) string {
	r, err := store.Open(ctx, file.Digest)
	if err != nil {
		return ""
	}
	defer r.Close()
	content, err := io.ReadAll(io.LimitReader(r, maxScriptBytes))
	if err != nil || slices.Contains(content, 0) {
		return ""
	}
	return string(content)
}
