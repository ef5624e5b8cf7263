// Package pipefail rewrites a command so that a pipeline in it fails if one of its parts fails. It looks only at the
// command's words, and never at the files that the command runs. The rewritten command is part of the actions of
// releases, so a change of Guard's results needs a new version of the recipe.
package pipefail

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"mvdan.cc/sh/v3/syntax"

	"gavel/internal/base/lazyregexp"
)

// launcher is a script that starts the shell $0 with the option pipefail and the script's arguments. If that shell
// lacks the option, as Debian 12's dash does, the script takes another one. Bash gets the options that make it treat
// braces, echo and set -e as dash does. The script has no single quote, so that it can stand between two of them.
const launcher = `for gavel_sh in "$0" "bash +B -O xpg_echo -O inherit_errexit" "busybox sh"; do ` +
	`$gavel_sh -o pipefail -c : 2>/dev/null && exec $gavel_sh -o pipefail "$@"; done; ` +
	`echo "error: the job has a pipeline, but no shell here has the option pipefail. Give the job an image with bash or BusyBox" >&2; exit 1`

var shells = []string{"sh", "ash", "bash", "dash", "ksh", "mksh", "zsh"}

// starters are programs that give their standard input to the command in their arguments.
var starters = []string{"busybox", "command", "env", "exec", "nice", "nohup", "stdbuf", "time", "timeout"}

// errTooDeep says that a script needs the launcher, but is computed, so that Guard cannot write it anew.
var errTooDeep = errors.New("its shell is started by eval, trap, a here-document, or a nested script with a variable or in backquotes. " +
	"Start that shell as `bash -o pipefail`")

// Guard returns a command in which each shell that gets a pipeline with -c or in a here-document runs with pipefail. That
// holds for the command's own shell, and for the shells that scripts start, at any depth. Guard returns an equal command
// if there is no pipeline, or if the command turns pipefail on by itself. It also does so with an error, which says why
// a pipeline cannot be guarded.
func Guard(command []string) ([]string, error) {
	guarded := slices.Clone(command)
	for _, c := range slices.Backward(findCalls(command)) {
		script, err := c.guardScript()
		if err != nil {
			return command, err
		}
		guarded[c.scriptAt] = script
		if c.losesFailures() {
			guarded = slices.Insert(guarded, c.optionsAt, "-c", launcher, c.shell)
		}
	}
	return guarded, nil
}

// WithoutLauncher returns a command without the words that Guard has added to it. It does not change a script, and it
// does not check that the words are Guard's. So it serves displays and guesses, and no verification.
func WithoutLauncher(command []string) []string {
	at := slices.Index(command, launcher)
	if at < 2 || at+2 > len(command) {
		return command
	}
	return slices.Concat(command[:at-1], command[at+2:])
}

// call is a command that starts a shell with a script, such as env A=b bash --norc -ec SCRIPT.
type call struct {
	shell     string // with its long options, which must stand before the short ones
	optionsAt int    // the index of the first short option
	scriptAt  int    // the index of the first word behind the options
	letters   string // of the short options
	pipefail  bool   // the options turn it on
	script    string
	replaced  string // the text that xargs replaces in the shell's arguments, or ""
}

// findCalls finds the shells that get a script with -c. Other programs may start them, as env, find and xargs do.
func findCalls(words []string) (calls []call) {
	if len(words) == 0 || words[0] == "echo" || words[0] == "printf" {
		return nil
	}
	for at := 0; at < len(words); at++ {
		if !isShell(words[at]) {
			continue
		}
		if c := readCall(words, at); strings.Contains(c.letters, "c") && c.scriptAt < len(words) {
			c.script = words[c.scriptAt]
			calls = append(calls, c)
			at = c.scriptAt
		}
	}
	return calls
}

// findReader finds the shell that reads its script from the command's standard input.
func findReader(words []string) (call, bool) {
	at := slices.IndexFunc(words, isShell)
	if at < 0 || at > 0 && !slices.Contains(starters, path.Base(words[0])) {
		return call{}, false
	}
	c := readCall(words, at)
	return c, !strings.Contains(c.letters, "c") && (c.scriptAt == len(words) || strings.Contains(c.letters, "s"))
}

func isShell(word string) bool {
	return slices.Contains(shells, path.Base(word)) && (path.IsAbs(word) || !strings.Contains(word, "/"))
}

// readCall reads the options of the shell words[shellAt].
func readCall(words []string, shellAt int) call {
	at := shellAt + 1
	for at < len(words) && len(words[at]) > len("--") && strings.HasPrefix(words[at], "--") {
		at++
	}
	letters, pipefail, count := readOptions(words[at:])
	return call{
		shell: strings.Join(words[shellAt:at], " "), optionsAt: at, scriptAt: at + count,
		letters: letters, pipefail: pipefail, replaced: replacedByXargs(words[:shellAt]),
	}
}

// replaceOption matches the options -I, -i and --replace of xargs, and the value that is attached to them.
var replaceOption = lazyregexp.New(`^(?:-[0oprtx]*[Ii]|--replace=)(.*)$`)

// replacedByXargs returns the text that an xargs among the words replaces in its command, or "". It leaves out the
// default, {}, which the launcher does not have.
func replacedByXargs(words []string) (replaced string) {
	first := slices.IndexFunc(words, func(word string) bool { return path.Base(word) == "xargs" })
	for at := first; first >= 0 && at < len(words); at++ {
		switch m := replaceOption.FindStringSubmatch(words[at]); {
		case m == nil:
		case m[1] != "":
			replaced = m[1]
		case strings.HasSuffix(words[at], "I") && at+1 < len(words):
			replaced = words[at+1]
		}
	}
	return replaced
}

// readOptions reads the short options of a shell or of set. It returns their letters, whether they turn pipefail on,
// and how many words they take.
func readOptions(words []string) (letters string, pipefail bool, count int) {
	for count < len(words) && strings.IndexAny(words[count], "-+") == 0 {
		option := words[count]
		count++
		if option == "--" {
			break
		}
		letters += option[1:]
		if strings.ContainsAny(option, "oO") && count < len(words) { // the next word is the option's name
			if words[count] == "pipefail" {
				pipefail = option[0] == '-'
			}
			count++
		}
	}
	return letters, pipefail, count
}

// losesFailures reports whether the shell would run a pipeline without pipefail.
func (c call) losesFailures() bool { return !c.pipefail && hasBarePipeline(c.script) }

// hasBarePipeline reports whether a script has a pipeline before it turns pipefail on. In a script that cannot be
// parsed, each | counts as one.
func hasBarePipeline(script string) bool {
	file, err := parse(script)
	if err != nil {
		return strings.Contains(script, "|")
	}
	for _, statement := range file.Stmts {
		if words := wordsOf(statement.Cmd); len(words) > 0 && words[0] == "set" {
			if _, pipefail, _ := readOptions(words[1:]); pipefail {
				return false
			}
		}
		for node := range syntax.Preorder(statement) {
			if pair, ok := node.(*syntax.BinaryCmd); ok && (pair.Op == syntax.Pipe || pair.Op == syntax.PipeAll) {
				return true
			}
			if text := evaluated(wordsOf(node)); text != "" && hasBarePipeline(text) {
				return true
			}
		}
	}
	return false
}

// evaluated returns the script that eval or trap runs in the same shell, or "" for another command.
func evaluated(words []string) string {
	if len(words) > 0 && (words[0] == "eval" || words[0] == "trap") {
		return strings.Join(words[1:], " ")
	}
	return ""
}

// guardScript returns the call's script with its inner shells guarded. It fails if xargs would damage a launcher.
func (c call) guardScript() (string, error) {
	script, err := guardInnerShells(c.script)
	if err == nil && c.replaced != "" && (script != c.script || c.losesFailures()) && strings.Contains(quotedLauncher(c.shell), c.replaced) {
		err = fmt.Errorf("xargs would also replace %q in the words that turn pipefail on. Write `xargs -I{}`", c.replaced)
	}
	return script, err
}

// quotedLauncher returns the words that Guard adds to a shell's call, as a script has them.
func quotedLauncher(shell string) string { return "-c " + quote(launcher) + " " + quote(shell) }

// edit replaces a range of a script.
type edit struct {
	from, to syntax.Pos
	text     string
}

// guardInnerShells adds the launcher to each call such as sh -c 'a | b' in a script. A shell does not inherit pipefail.
func guardInnerShells(script string) (string, error) {
	file, err := parse(script)
	if err != nil {
		return script, nil // only the shell can tell whether the script is wrong
	}
	var edits []edit
	var backquoteEnd syntax.Pos
	for node := range syntax.Preorder(file) {
		switch node := node.(type) {
		case *syntax.CmdSubst:
			if node.Backquotes && node.End().Offset() > backquoteEnd.Offset() {
				backquoteEnd = node.End()
			}
		case *syntax.Stmt:
			more, err := guardStatement(node, node.Pos().Offset() < backquoteEnd.Offset())
			if err != nil {
				return "", err
			}
			edits = append(edits, more...)
		}
	}
	slices.SortFunc(edits, func(a, b edit) int { return int(b.from.Offset()) - int(a.from.Offset()) })
	for _, e := range edits {
		script = script[:e.from.Offset()] + e.text + script[e.to.Offset():]
	}
	return script, nil
}

// guardStatement returns the edits for the shells that one simple command starts. Backquotes change what a backslash
// means, so no script is written anew between them.
func guardStatement(statement *syntax.Stmt, inBackquotes bool) (edits []edit, err error) {
	words := wordsOf(statement.Cmd)
	if len(words) == 0 {
		return nil, nil
	}
	args := statement.Cmd.(*syntax.CallExpr).Args
	calls := findCalls(words)
	for _, c := range calls {
		script, err := c.guardScript()
		switch word := args[c.scriptAt]; {
		case err != nil:
			return nil, err
		case script == c.script:
		case inBackquotes || !isConstant(word.Parts, false):
			return nil, errTooDeep
		default:
			edits = append(edits, edit{word.Pos(), word.End(), quote(script)})
		}
	}
	fixed := evaluated(words) // a script that cannot be written anew
	if c, ok := findReader(words); ok {
		fixed = hereText(statement.Redirs)
		c.script = fixed
		calls = append(calls, c)
	}
	if script, err := guardInnerShells(fixed); err != nil || script != fixed {
		return nil, errTooDeep
	}
	for _, c := range calls {
		if c.losesFailures() {
			end := args[c.optionsAt-1].End()
			edits = append(edits, edit{end, end, " " + quotedLauncher(c.shell)})
		}
	}
	return edits, nil
}
