package deps

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"mvdan.cc/sh/v3/syntax"

	"gavel/internal/base/packagelocks"
	"gavel/internal/base/pipefail"
	"gavel/internal/base/userinput"
	"gavel/internal/deps/cargo"
	"gavel/internal/deps/fetch"
	"gavel/internal/deps/golang"
	"gavel/internal/deps/locktext"
	"gavel/internal/deps/npm"
	"gavel/internal/deps/python"
	"gavel/internal/display/words"
)

// tool describes a package manager or build tool that installs the packages listed in a lock file.
type tool struct {
	// family is the tool's key in `readers`. It is also the name of the directory in which the build finds the tool's
	// packages.
	family string
	// locks are glob patterns for the tool's lock files. If several patterns match in one directory, the first is used.
	locks []string
	// other lists further file names, such as go.mod, that the user may give in place of the lock file in the same
	// directory.
	other []string
	// commands are the names of the programs that need the tool's packages.
	commands []string
}

var tools = []tool{
	{"go", packagelocks.Go, []string{"go.mod", "go.work.sum"}, []string{"go"}},
	{"npm", packagelocks.Npm, []string{"package.json"}, []string{"npm", "npx"}},
	{"npm", packagelocks.Pnpm, nil, []string{"pnpm"}},
	{"npm", packagelocks.Yarn, nil, []string{"yarn", "yarnpkg"}},
	{"cargo", packagelocks.Cargo, []string{"Cargo.toml"}, []string{"cargo"}},
	{"python", packagelocks.Pip, []string{"*.txt", "*.in", "requirements*.lock"}, []string{"pip", "pip3"}},
	{"python", packagelocks.Uv, nil, []string{"uv"}},
	{"python", packagelocks.Poetry, nil, []string{"poetry"}},
	{"meson", packagelocks.Meson, nil, []string{"meson"}},
}

// readers maps each tool family to the function that parses its lock files. See fetch.Wanted.
var readers = map[string]func(ctx context.Context, web *fetch.Client, dir string, locks []string, at string) (*fetch.Wanted, error){
	"go": golang.Read, "npm": npm.Read, "cargo": cargo.Read, "python": python.Read, "meson": ReadWrap,
}

// familyOf returns the tool family of a lock file, such as "go" or "npm", or "" if the file is not a known lock file.
func familyOf(lock string) string {
	for _, t := range tools {
		for _, pattern := range slices.Concat(t.locks, t.other) {
			if is, _ := path.Match(pattern, path.Base(lock)); is {
				return t.family
			}
		}
	}
	return ""
}

// Known returns the names of the supported lock files, as text for messages.
func Known() string {
	var names []string
	for _, t := range tools {
		names = append(names, t.locks[len(t.locks)-1])
	}
	return userinput.Choice(names)
}

// Find returns the lock files at the top of dir that belong to the tools that a command starts. For example, it finds
// go.sum for go build, and package-lock.json for sh -c 'npm ci && npm run build'. The lock files of Go and cargo are
// also returned if the command's Makefile or script calls those tools.
func Find(dir string, command []string) []string {
	locks, _, _ := findLocks(dir, command)
	return locks
}

// LeftOut returns a message that names the lock files that Find omits although the command may need them. It returns ""
// if there are none.
func LeftOut(dir string, command []string) string {
	locks, maybe, unpinned := findLocks(dir, command)
	var advice []string
	if len(maybe) > 0 {
		advice = append(advice, fmt.Sprintf("the build does not get the packages of %s, which its Makefile or script may want: if it does, give --lock %s", words.Paths(maybe), strings.Join(slices.Concat(locks, maybe), " --lock ")))
	}
	if len(unpinned) > 0 {
		advice = append(advice, fmt.Sprintf("the build does not get %s, for lack of a hash or a commit's full id: if Meson needs such a library, the image must have it", words.Paths(unpinned)))
	}
	return strings.Join(advice, "; ")
}

// findLocks returns the same lock files as Find, and two lists of files that Find omits. `maybe` has the lock files of other
// tools that a Makefile or a script calls; these often serve other targets, such as documentation. `unpinned` has the
// Meson wrap files that pin no hash or commit.
func findLocks(dir string, command []string) (locks, maybe, unpinned []string) {
	programs := startedPrograms(command, 0)
	var inner []string
	for _, program := range programs {
		inner = append(inner, scriptWords(dir, program)...)
	}
	for _, t := range tools {
		its := func(program string) bool { return slices.Contains(t.commands, path.Base(program)) }
		switch compiles := t.family == "go" || t.family == "cargo"; {
		case t.family == "meson" && slices.ContainsFunc(programs, its):
			chosen, left := ChooseWraps(dir, append(t.locksIn(dir), regularFiles(dir, "subprojects/*/subprojects/*.wrap")...))
			locks, unpinned = append(locks, chosen...), left
		case slices.ContainsFunc(programs, its), compiles && slices.ContainsFunc(inner, its):
			locks = append(locks, t.locksIn(dir)...)
		case slices.ContainsFunc(inner, its):
			maybe = append(maybe, t.locksIn(dir)...)
		}
	}
	return locks, maybe, unpinned
}

// locksIn returns the names of the tool's lock files in a directory.
func (t *tool) locksIn(dir string) []string {
	for _, pattern := range t.locks {
		if names := regularFiles(dir, pattern); len(names) > 0 {
			return names
		}
	}
	return nil
}

// regularFiles returns the files in a directory that match a pattern.
func regularFiles(dir, pattern string) []string {
	names, _ := fs.Glob(os.DirFS(filepath.Clean(dir)), pattern) // the patterns are well-formed
	return slices.DeleteFunc(names, func(name string) bool {
		info, err := os.Stat(filepath.Join(dir, name))
		return err != nil || !info.Mode().IsRegular()
	})
}

// scriptWords returns the words of the Makefile in dir if program is make, or of the script if program is a script in dir.
// It skips comments, and treats $(GO) as go.
func scriptWords(dir, program string) (out []string) {
	names := []string{program}
	if name := path.Base(program); name == "make" || name == "gmake" {
		names = []string{"GNUmakefile", "makefile", "Makefile"}
	} else if !filepath.IsLocal(program) || !strings.ContainsAny(program, "./") {
		return nil
	}
	for _, name := range names {
		text, _, err := locktext.Read(filepath.Join(dir, name))
		if err != nil {
			continue
		}
		for line := range strings.Lines(string(text)) {
			line, _, _ = strings.Cut(strings.ToLower(line), "#")
			for _, word := range strings.FieldsFunc(line, func(r rune) bool { return strings.ContainsRune(" \t\n@$(){};&|=`\"'", r) }) {
				out = append(out, strings.TrimPrefix(word, "-"))
			}
		}
		break
	}
	return out
}

// installsNothing reports whether a tool's arguments show that it installs nothing from its lock file.
func installsNothing(name string, args []string) bool {
	switch name {
	case "uv", "poetry":
		return len(args) > 0 && slices.Contains([]string{"build", "pip", "venv", "export", "check"}, args[0])
	case "meson":
		return slices.ContainsFunc(args, func(a string) bool { return strings.HasSuffix(a, "nodownload") || strings.HasSuffix(a, "nofallback") }) ||
			len(args) > 0 && slices.Contains([]string{"compile", "install", "test"}, args[0])
	}
	return false
}

// startedPrograms returns the programs and scripts that a command starts, as far as its arguments show.
func startedPrograms(command []string, depth int) []string {
	for len(command) > 0 && (strings.Contains(command[0], "=") && !strings.HasPrefix(command[0], "=") || strings.HasPrefix(command[0], "-")) {
		command = command[1:] // a variable or an option of env
	}
	if len(command) == 0 || depth > maxShells {
		return nil
	}
	name, rest := path.Base(command[0]), pipefail.WithoutLauncher(command)[1:]
	switch {
	case slices.Contains([]string{"env", "time", "nice", "exec", "command", "corepack"}, name):
		return startedPrograms(rest, depth+1)
	case slices.Contains([]string{"sh", "bash", "dash", "busybox"}, name):
		if at := slices.IndexFunc(rest, func(a string) bool { return strings.HasPrefix(a, "-") && strings.HasSuffix(a, "c") }); at >= 0 && at+1 < len(rest) {
			return programsInScript(rest[at+1], depth+1)
		}
		return startedPrograms(rest, depth+1)
	case installsNothing(name, rest):
		return nil
	case strings.HasPrefix(name, "python"):
		if at := slices.Index(rest, "-m"); at >= 0 && at+1 < len(rest) {
			return startedPrograms(rest[at+1:], depth+1)
		}
	case strings.HasPrefix(name, "pip3."):
		return []string{"pip3"}
	}
	return command[:1]
}

// programsInScript returns the names of the programs that a shell script calls.
func programsInScript(text string, depth int) (out []string) {
	f, err := syntax.NewParser().Parse(strings.NewReader(text), "")
	if err != nil {
		return nil // the shell will say what is wrong
	}
	syntax.Walk(f, func(n syntax.Node) bool {
		if call, ok := n.(*syntax.CallExpr); ok {
			args := make([]string, len(call.Args))
			for i, w := range call.Args {
				args[i] = literal(w)
			}
			out = append(out, startedPrograms(args, depth)...)
		}
		return true
	})
	return out
}

// literal returns the text of a word without its quotes, or "" if it has variables in it.
func literal(w *syntax.Word) string {
	var out strings.Builder
	parts := w.Parts
	if len(parts) == 1 {
		if quoted, ok := parts[0].(*syntax.DblQuoted); ok {
			parts = quoted.Parts
		}
	}
	for _, part := range parts {
		switch p := part.(type) {
		case *syntax.Lit:
			out.WriteString(p.Value)
		case *syntax.SglQuoted:
			out.WriteString(p.Value)
		default:
			return ""
		}
	}
	return out.String()
}
