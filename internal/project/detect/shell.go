package detect

import (
	"path"
	"slices"
	"strings"

	"mvdan.cc/sh/v3/syntax"
)

// script holds the result of statically analysing a shell script for the files that it writes.
type script struct {
	vars    map[string]string // variables with a value that the text shows
	dir     string            // where the script is now
	lost    bool              // the script went to a directory that the text does not show
	written []string          // in their order, relative to the top
	dirs    []string          // that were made for something
	opaque  bool              // some command may write files that the text does not show
	calls   [][]string        // words of each command; "" for a word that the text does not show
}

// writtenBy returns the final outputs of a script: the files that it writes and that none of its later commands reads.
func writtenBy(text string) []string { return readScript(text).outputs() }

// outputs returns the script's final outputs. Some commands may write files that the script's text does not show. In
// that case, a directory that the script made is returned instead of the known files inside it, so that the unknown
// files are included too.
func (s *script) outputs() []string {
	if len(s.written) == 0 {
		return s.dirs
	}
	if !s.opaque {
		return s.written
	}
	all := slices.Clone(s.written)
	for _, dir := range s.dirs {
		if slices.ContainsFunc(s.written, func(w string) bool { return strings.HasPrefix(w, dir+"/") }) {
			all = append(all, dir)
		}
	}
	return outermostPaths(all)
}

func readScript(text string) *script {
	s := &script{vars: map[string]string{}, dir: "."}
	f, err := syntax.NewParser(syntax.Variant(syntax.LangBash)).Parse(strings.NewReader(text), "")
	if err != nil {
		return s // what no shell understands writes nothing
	}
	var before []string // for each node around this one, where the script was if it is a subshell
	syntax.Walk(f, func(n syntax.Node) bool {
		switch n := n.(type) {
		case nil:
			if dir := before[len(before)-1]; dir != "" {
				s.dir, s.lost = dir, false
			}
			before = before[:len(before)-1]
			return true
		case *syntax.FuncDecl:
			return false // what it does depends on its arguments
		case *syntax.Subshell:
			if !s.lost {
				before = append(before, s.dir)
				return true
			}
		case *syntax.Stmt:
			s.statement(n)
		}
		before = append(before, "")
		return true
	})
	return s
}

// statement records the effects of one statement, without those of its nested statements.
func (s *script) statement(stmt *syntax.Stmt) {
	if c, ok := stmt.Cmd.(*syntax.CallExpr); ok {
		for _, a := range c.Assigns {
			if len(c.Args) == 0 && a.Name != nil {
				s.vars[a.Name.Value] = s.word(a.Value)
			}
		}
		var words []string
		for _, w := range c.Args {
			words = append(words, s.word(w))
		}
		if len(words) > 0 {
			s.recordCall(words)
		}
	}
	if c, ok := stmt.Cmd.(*syntax.DeclClause); ok { // export and local
		for _, a := range c.Args {
			if a.Name != nil && a.Value != nil {
				s.vars[a.Name.Value] = s.word(a.Value)
			}
		}
	}
	for _, r := range stmt.Redirs {
		if slices.Contains([]syntax.RedirOperator{syntax.RdrOut, syntax.AppOut, syntax.RdrClob, syntax.RdrAll, syntax.AppAll}, r.Op) {
			s.recordWrite(s.word(r.Word))
		}
	}
}

// word returns a word as the shell would expand it, or "" if the value cannot be determined from the script's text.
func (s *script) word(w *syntax.Word) string {
	if w == nil {
		return ""
	}
	out, ok := s.parts(w.Parts)
	if !ok {
		return ""
	}
	return out
}

func (s *script) parts(parts []syntax.WordPart) (out string, ok bool) {
	for _, part := range parts {
		switch p := part.(type) {
		case *syntax.Lit:
			out += strings.ReplaceAll(p.Value, `\`, "")
		case *syntax.SglQuoted:
			out += p.Value
		case *syntax.DblQuoted:
			inner, ok := s.parts(p.Parts)
			if !ok {
				return "", false
			}
			out += inner
		case *syntax.ParamExp:
			if p.Param == nil || p.Slice != nil || p.Repl != nil || p.Exp != nil || p.Length || p.Index != nil {
				return "", false
			}
			value := s.vars[p.Param.Value]
			if p.Param.Value == "PWD" {
				value = "."
			}
			if value == "" {
				return "", false
			}
			out += value
		default:
			return "", false
		}
	}
	return out, true
}

// recordWrite records that the script writes a file.
func (s *script) recordWrite(name string) {
	at := path.Join(s.dir, name)
	if name == "" || s.lost || path.IsAbs(name) || strings.ContainsAny(name, "*?[") || !isSafePath(at) {
		return
	}
	if !slices.Contains(s.written, at) {
		s.written = append(s.written, at)
	}
}

// neutralCommands lists the commands that do not affect which files are a script's outputs.
var neutralCommands = []string{
	"chmod", "chown", "strip", "ls", "test", "[", "file", "du", "touch", "echo", "printf", "sha256sum", "stat", "true", "size", "set", "grep", "sed", "find", "shopt", "ps",
}

// outputOptions lists the command-line options whose value is a command's output path.
var outputOptions = []string{"-o", "--output", "--outfile", "--out-file", "--out", "--outdir", "--out-dir", "--outDir", "--dist-dir", "--destdir"}

// arguments returns the arguments that are not options, and the output path if one of outputOptions names it.
func arguments(args []string) (others []string, target string) {
	for i := 0; i < len(args); i++ {
		option, value, has := strings.Cut(args[i], "=")
		switch {
		case slices.Contains(outputOptions, option):
			target = value
			if !has && i+1 < len(args) {
				i++
				target = args[i]
			}
		case args[i] != "" && !strings.HasPrefix(args[i], "-"):
			others = append(others, args[i])
		}
	}
	return others, target
}

// recordRead records that a command reads a file or directory. The path then counts as an intermediate file and not as an
// output.
func (s *script) recordRead(name string) {
	if name != "" && !path.IsAbs(name) {
		at := path.Join(s.dir, name)
		s.written = slices.DeleteFunc(s.written, func(w string) bool { return w == at || strings.HasPrefix(w, at+"/") })
		s.dirs = slices.DeleteFunc(s.dirs, func(d string) bool { return d == at })
	}
}

// recordCall records the files that one command reads and writes.
func (s *script) recordCall(words []string) {
	s.calls = append(s.calls, words)
	name := path.Base(words[0])
	others, target := arguments(words[1:])
	switch name {
	case "env", "exec", "nice", "time", "command":
		if len(words) > 1 {
			s.recordCall(words[1:])
		}
	case "cd", "pushd":
		s.changeDir(words)
	case "mkdir":
		for _, dir := range others {
			if at := path.Join(s.dir, dir); isSafePath(at) && !path.IsAbs(dir) {
				s.dirs = append(s.dirs, at)
			}
		}
	case "cp", "mv", "install", "ln":
		s.recordCopy(others, name)
	case "tar", "zip", "ar":
		s.recordArchive(name, words[1:], others)
	case "tee":
		for _, to := range others {
			s.recordWrite(to)
		}
	default:
		if slices.Contains(neutralCommands, name) {
			return
		}
		for _, a := range others {
			s.recordRead(a)
		}
		s.recordWrite(target)
		s.opaque = s.opaque || target == "" && name != "rm"
	}
}

// recordCopy records the files that cp or a similar command reads and writes. The last argument is a directory if there are
// several sources, or if it ends with a slash.
func (s *script) recordCopy(args []string, name string) {
	if len(args) < 2 {
		return
	}
	to := args[len(args)-1]
	from := args[:len(args)-1]
	for _, f := range from {
		if name != "ln" {
			s.recordRead(f)
		}
	}
	at := path.Join(s.dir, to)
	if slices.Contains(s.dirs, at) || strings.HasSuffix(to, "/") || len(from) > 1 {
		for _, f := range from {
			s.recordWrite(path.Join(to, path.Base(f)))
		}
		return
	}
	s.recordWrite(to)
}

// recordArchive records the archive that tar, zip or ar writes. The packed files then count as intermediate files.
func (s *script) recordArchive(name string, args, plainArgs []string) {
	writes := name == "zip"
	for i, a := range args {
		switch {
		case name == "ar" && i == 0, name == "tar" && (i == 0 || strings.HasPrefix(a, "-") && !strings.HasPrefix(a, "--")):
			writes = writes || strings.ContainsAny(a, "cr")
		case a == "--create":
			writes = true
		}
	}
	if !writes {
		return
	}
	archive := slices.IndexFunc(plainArgs, func(a string) bool { return path.Ext(a) != "" })
	if archive < 0 {
		return
	}
	for i, a := range plainArgs {
		if i != archive {
			s.recordRead(a)
		}
	}
	s.recordWrite(plainArgs[archive])
}

// changeDir tracks a cd command. The script's own directory is taken to be the project's top directory.
func (s *script) changeDir(words []string) {
	if len(words) < 2 {
		s.lost = true
		return
	}
	switch to := words[1]; {
	case to == "": // as in cd "$(dirname "$0")"
		s.lost = s.dir != "."
	case path.IsAbs(to) || to == "-":
		s.lost = true
	default:
		s.dir = path.Join(s.dir, to)
	}
}

// lookScript detects the outputs and the tools of a project that is built by build.sh.
func lookScript(t *tree, file string) *Project {
	text := t.text(file)
	p := &Project{Command: []string{shellOf(text), file}, Outputs: writtenBy(text), Tools: calledTools(text)}
	if len(p.Outputs) > maxOutputs {
		p.Outputs = nil
	}
	t.setScriptTest(p)
	return p
}

// shellOf returns the shell that runs a script.
func shellOf(text string) string {
	if first, _, _ := strings.Cut(text, "\n"); strings.HasPrefix(first, "#!") && strings.Contains(first, "bash") {
		return "bash"
	}
	return "sh"
}

// calledTools returns the known tools that a script calls.
func calledTools(text string) (found []Tool) {
	known := map[string]string{"gcc": "cc", "clang": "cc", "g++": "c++", "clang++": "c++", "node": "node", "npm": "npm", "python3": "python3", "python": "python3", "pip3": "pip"}
	for _, words := range readScript(text).calls {
		name := path.Base(words[0])
		if other := known[name]; other != "" {
			name = other
		}
		if _, ok := programs[name]; ok {
			found = withTools(found, name)
		}
	}
	return found
}
