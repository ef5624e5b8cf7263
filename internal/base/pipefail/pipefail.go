// Package pipefail rewrites a command so that a pipeline in it fails if one of its parts fails. It looks only at the
// command's words, and never at the files that the command runs. The rewritten command is part of the actions of
// releases, so a change of Guard's results needs a new version of the recipe.
package pipefail

import (
	"path"
	"slices"
	"strings"

	"mvdan.cc/sh/v3/syntax"
)

// launcher is a script that starts the shell $0 with the option pipefail and the script's arguments. If that shell
// lacks the option, as Debian 12's dash does, the script takes another one. Bash gets the options that make it treat
// braces, echo and set -e as dash does. The script has no single quote, so that it can stand between two of them.
const launcher = `for gavel_sh in "$0" "bash +B -O xpg_echo -O inherit_errexit" "busybox sh"; do ` +
	`$gavel_sh -o pipefail -c : 2>/dev/null && exec $gavel_sh -o pipefail "$@"; done; ` +
	`echo "error: the job has a pipeline, but no shell here has the option pipefail. Give the job an image with bash or BusyBox" >&2; exit 1`

// unknown stands for a part of a word that only the running shell knows, such as a variable's value.
const unknown = "_"

var shells = []string{"sh", "ash", "bash", "dash", "ksh", "mksh", "zsh"}

// Guard returns a command in which each shell that gets a pipeline with -c runs with pipefail. That holds for the
// command's own shell, and for the shells that its script starts. Guard returns an equal command if there is no
// pipeline, or if the command turns pipefail on by itself.
func Guard(command []string) []string {
	c, ok := findCall(command)
	if !ok {
		return command
	}
	guarded := slices.Clone(command)
	guarded[c.scriptAt] = guardInnerShells(command[c.scriptAt])
	if c.losesFailures() {
		guarded = slices.Insert(guarded, c.optionsAt, "-c", launcher, c.shell)
	}
	return guarded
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
	scriptAt  int
	script    string
	pipefail  bool // the options turn it on
}

// findCall finds the first shell with a script. Other programs may start the shell, as env, timeout and xargs do.
func findCall(words []string) (call, bool) {
	if len(words) == 0 || words[0] == "echo" || words[0] == "printf" {
		return call{}, false
	}
	for at, word := range words {
		if !slices.Contains(shells, path.Base(word)) || strings.Contains(word, "/") && !path.IsAbs(word) {
			continue
		}
		if c, ok := readCall(words, at); ok {
			return c, true
		}
	}
	return call{}, false
}

// readCall reads the options of the shell words[shellAt]. It returns false if that shell gets no script with -c.
func readCall(words []string, shellAt int) (call, bool) {
	at := shellAt + 1
	for at < len(words) && len(words[at]) > len("--") && strings.HasPrefix(words[at], "--") {
		at++
	}
	c := call{shell: strings.Join(words[shellAt:at], " "), optionsAt: at}
	letters, pipefail, count := readOptions(words[at:])
	c.scriptAt = at + count
	if !strings.Contains(letters, "c") || c.scriptAt >= len(words) {
		return call{}, false
	}
	c.script, c.pipefail = words[c.scriptAt], pipefail
	return c, true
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
			if words := wordsOf(node); len(words) > 0 && words[0] == "eval" && hasBarePipeline(strings.Join(words[1:], " ")) {
				return true
			}
		}
	}
	return false
}

// guardInnerShells adds the launcher to each call such as sh -c 'a | b' in a script. A shell does not inherit pipefail.
func guardInnerShells(script string) string {
	file, err := parse(script)
	if err != nil {
		return script
	}
	type insertion struct {
		offset int
		text   string
	}
	var all []insertion
	for node := range syntax.Preorder(file) {
		if c, ok := findCall(wordsOf(node)); ok && c.losesFailures() {
			offset := node.(*syntax.CallExpr).Args[c.optionsAt].Pos().Offset()
			all = append(all, insertion{int(offset), "-c '" + launcher + "' '" + c.shell + "' "})
		}
	}
	slices.SortFunc(all, func(a, b insertion) int { return b.offset - a.offset })
	for _, i := range all {
		script = script[:i.offset] + i.text + script[i.offset:]
	}
	return script
}

func parse(script string) (*syntax.File, error) {
	return syntax.NewParser(syntax.Variant(syntax.LangBash)).Parse(strings.NewReader(script), "")
}

// wordsOf returns the words of a simple command without their quotes, or nil for another node.
func wordsOf(node syntax.Node) (words []string) {
	if simple, ok := node.(*syntax.CallExpr); ok {
		for _, word := range simple.Args {
			words = append(words, unquote(word.Parts))
		}
	}
	return words
}

var unescape = strings.NewReplacer(`\"`, `"`, `\$`, `$`, `\\`, `\`, "\\`", "`")

func unquote(parts []syntax.WordPart) string {
	var text strings.Builder
	for _, part := range parts {
		switch part := part.(type) {
		case *syntax.Lit:
			text.WriteString(unescape.Replace(part.Value))
		case *syntax.SglQuoted:
			text.WriteString(part.Value)
		case *syntax.DblQuoted:
			text.WriteString(unquote(part.Parts))
		default:
			text.WriteString(unknown)
		}
	}
	return text.String()
}
