package packagelocks

import (
	"path"
	"path/filepath"
	"slices"
	"strings"

	"mvdan.cc/sh/v3/syntax"

	"gavel/internal/base/pipefail"
)

// ScriptWords returns the words of the Makefile in dir if program is make, or of the script if program is a script in dir.
// It skips comments, and treats $(GO) as go. known is false if that file cannot be read.
func ScriptWords(dir Dir, program string) (out []string, known bool) {
	names := []string{program}
	if name := path.Base(program); name == "make" || name == "gmake" {
		names = []string{"GNUmakefile", "makefile", "Makefile"}
	} else if !filepath.IsLocal(program) || !strings.ContainsAny(program, "./") {
		return nil, true
	}
	for _, name := range names {
		text, ok := dir.Read(path.Clean(name))
		if !ok {
			continue
		}
		for line := range strings.Lines(string(text)) {
			line, _, _ = strings.Cut(strings.ToLower(line), "#")
			for _, word := range strings.FieldsFunc(line, IsWordBreak) {
				out = append(out, strings.TrimPrefix(word, "-"))
			}
		}
		return out, true
	}
	return nil, false
}

// IsWordBreak reports whether a character ends a word in a script or a Makefile.
func IsWordBreak(r rune) bool { return strings.ContainsRune(" \t\n@$(){};&|=`\"'", r) }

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

// Programs returns the programs and scripts that a command starts, as far as its arguments show.
func Programs(command []string) []string { return startedPrograms(command, 0) }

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
