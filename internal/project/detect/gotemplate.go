package detect

import (
	"cmp"
	"errors"
	"maps"
	"path"
	"slices"
	"strings"
	"text/template"
	"text/template/parse"
	"unicode"

	"gavel/internal/base/lazyregexp"
)

// A text of GoReleaser's settings is a template. init fills it in once for each platform. A value that only the build knows,
// such as the version, is filled in as a mark, which becomes a variable of the job's script.

const markStart, markEnd = "\uE000", "\uE001"

func mark(variable string) string { return markStart + variable + markEnd }

var marks = lazyregexp.New(markStart + `(\w+)` + markEnd)

// lateValue is a template value, such as the version, that is known only when the build runs.
type lateValue struct {
	variable string
	line     string   // that sets the variable; it may use earlier ones
	fields   []string // of a template
	samples  [2]string
}

var lateValues = []lateValue{
	{"tag", "tag=${GAVEL_GIT_DESCRIBE:-dev}", []string{"Tag", "Summary"}, [2]string{"v1.2.3", "v10.20.30"}},
	{"version", setVersion, []string{"Version"}, [2]string{"1.2.3", "10.20.30"}},
	{"numbers", "numbers=${version%%[-+]*}", []string{"RawVersion"}, [2]string{"1.2.3", "10.20.30"}},
	{"major", `major=$(echo "$numbers" | cut -d. -f1)`, []string{"Major"}, [2]string{"1", "10"}},
	{"minor", `minor=$(echo "$numbers" | cut -d. -f2)`, []string{"Minor"}, [2]string{"2", "20"}},
	{"patch", `patch=$(echo "$numbers" | cut -d. -f3)`, []string{"Patch"}, [2]string{"3", "30"}},
	{"commit", "commit=$(git rev-parse HEAD)", []string{"Commit", "FullCommit"}, [2]string{strings.Repeat("1a", 20), strings.Repeat("b2", 20)}},
	{"short", "short=$(git rev-parse --short=7 HEAD)", []string{"ShortCommit"}, [2]string{"1a1a1a1", "b2b2b2b"}},
	{"date", "date=$(date -u -d @$SOURCE_DATE_EPOCH +%FT%TZ)", []string{"CommitDate", "Date"}, [2]string{"2026-01-02T03:04:05Z", "2027-11-12T13:14:15Z"}},
	{"SOURCE_DATE_EPOCH", "", []string{"CommitTimestamp", "Timestamp"}, [2]string{"1767323045", "1826025255"}},
}

// prologue returns the shell lines that define the build-time variables (see lateValue) that a script uses.
func prologue(script string) (set []string) {
	for _, v := range slices.Backward(lateValues) {
		if v.line != "" && lazyregexp.New(`\$\{?`+v.variable+`\b`).MatchString(script) {
			set = append([]string{v.line}, set...)
			script += "\n" + v.line
		}
	}
	return set
}

// templateData holds the values that GoReleaser's templates can use, except those that are known only at build time
// (see lateValue).
type templateData struct {
	project, module, binary string
	platform
	replacements map[string]string // of the names of systems and processors
	env          map[string]string
}

// variantFields maps the environment variable of each variant, such as GOARM, to the template field with its value.
var variantFields = map[string]string{"GO386": "I386", "GOAMD64": "Amd64", "GOARM": "Arm", "GOARM64": "Arm64", "GOMIPS": "Mips", "GOMIPS64": "Mips", "GOPPC64": "Ppc64", "GORISCV64": "Riscv64"}

// fields returns the values of the template's fields. `late` is applied to each value that may contain placeholders for
// build-time values.
func (d templateData) fields(late func(string) string) map[string]any {
	env := maps.Clone(d.env)
	for name, value := range env {
		env[name] = late(value)
	}
	all := map[string]any{
		"ProjectName": d.project, "ModulePath": d.module, "Binary": d.binary, "Env": env,
		"Os": cmp.Or(d.replacements[d.os], d.os), "Arch": cmp.Or(d.replacements[d.arch], d.arch), "Ext": d.extension(),
		"Target":     strings.TrimSuffix(d.os+"_"+d.arch+"_"+d.variant, "_"),
		"IsSnapshot": false, "IsNightly": false, "IsDraft": false, "IsGitDirty": false, "IsGitClean": true, "GitTreeState": "clean",
	}
	for _, field := range variantFields {
		all[field] = ""
	}
	if v, has := variants[d.arch]; has {
		all[variantFields[v.variable]] = d.variant
	}
	for _, v := range lateValues {
		for _, field := range v.fields {
			all[field] = late(mark(v.variable))
		}
	}
	return all
}

var templateFunctions = template.FuncMap{
	"tolower": strings.ToLower, "toupper": strings.ToUpper, "trim": strings.TrimSpace, "trimsuffix": strings.TrimSuffix,
	"contains": strings.Contains, "dir": path.Dir, "base": path.Base,
	"replace": func(text, old, new string) (string, error) {
		if (strings.Count(text, old)+1)*len(new)+len(text) > maxTemplateBytes {
			return "", errTemplate
		}
		return strings.ReplaceAll(text, old, new), nil
	},
	"title": func(text string) string {
		return strings.ToUpper(text[:min(1, len(text))]) + strings.ToLower(text[min(1, len(text)):])
	},
	"trimprefix": func(text, prefix string) string {
		if text == mark("tag") && prefix == "v" {
			return mark("version")
		}
		return strings.TrimPrefix(text, prefix)
	},
}

// isBounded reports whether a template node is sure to finish quickly and produce only short text. Such a node has no
// loop, includes no other template, declares no variable, and calls none of the built-in formatting functions.
func isBounded(node parse.Node) bool {
	all := func(nodes ...parse.Node) bool {
		return !slices.ContainsFunc(nodes, func(n parse.Node) bool { return !isBounded(n) })
	}
	switch n := node.(type) {
	case *parse.ListNode:
		return n == nil || all(n.Nodes...)
	case *parse.ActionNode:
		return isBounded(n.Pipe)
	case *parse.IfNode:
		return all(n.Pipe, n.List, n.ElseList)
	case *parse.WithNode:
		return all(n.Pipe, n.List, n.ElseList)
	case *parse.PipeNode:
		return len(n.Decl) == 0 && !slices.ContainsFunc(n.Cmds, func(c *parse.CommandNode) bool { return !all(c.Args...) })
	case *parse.IdentifierNode:
		return templateFunctions[n.Ident] != nil || slices.Contains([]string{"eq", "ne", "and", "or", "not", "index", "len"}, n.Ident)
	case *parse.TextNode, *parse.CommentNode, *parse.FieldNode, *parse.DotNode, *parse.StringNode, *parse.NumberNode, *parse.BoolNode, *parse.VariableNode:
		return true
	}
	return false
}

var errTemplate = errors.New("gavel cannot follow the template")

// fill expands a template, with a placeholder (see mark) for each value that is known only at build time. It fails if
// the template computes with such a value, as incpatch would.
func (d templateData) fill(text string) (string, error) {
	if text == "" {
		return "", nil
	}
	if len(text) > maxTemplateBytes || strings.ContainsAny(text, markStart+markEnd) {
		return "", errTemplate
	}
	parsed, err := template.New("").Option("missingkey=error").Funcs(templateFunctions).Parse(text)
	if err != nil || parsed.Tree != nil && !isBounded(parsed.Root) {
		return "", errTemplate
	}
	execute := func(late func(string) string) (string, error) {
		var out strings.Builder
		err := parsed.Execute(&out, d.fields(late))
		return out.String(), err
	}
	marked, err := execute(func(value string) string { return value })
	if err != nil || len(marked) > maxTemplateBytes {
		return "", errTemplate
	}
	for i := range 2 {
		if got, err := execute(sampler(i).Replace); err != nil || got != sampler(i).Replace(marked) {
			return "", errTemplate
		}
	}
	if strings.Contains(text, ".Os") || strings.Contains(text, ".Arch") {
		marked = d.withPlatformMarks(marked)
	}
	return marked, nil
}

// sampler returns a Replacer that fills a text with example values. It replaces each placeholder for a value that is
// known only at build time, such as the version. Each such value has two examples, and i selects one.
func sampler(i int) *strings.Replacer {
	var pairs []string
	for _, v := range lateValues {
		pairs = append(pairs, mark(v.variable), v.samples[i])
	}
	return strings.NewReplacer(pairs...)
}

var nameWords = lazyregexp.New(`[A-Za-z0-9]+`)

// withPlatformMarks replaces the words in text that name the platform by placeholders for shell variables, so that one
// script serves several platforms.
func (p platform) withPlatformMarks(text string) string {
	return nameWords.ReplaceAllStringFunc(text, func(word string) string {
		switch {
		case word == p.os:
			return mark("GOOS")
		case word == p.arch:
			return mark("GOARCH")
		case p.arch == "arm" && word == "armv"+p.variant:
			return "armv" + mark("GOARM")
		}
		return word
	})
}

// shellWord quotes text as one shell word, and turns each placeholder (see mark) into a reference to its variable.
func shellWord(text string) string {
	if !marks.MatchString(text) {
		return Line([]string{text})
	}
	text = strings.NewReplacer(`\`, `\\`, `"`, `\"`, "$", `\$`, "`", "\\`").Replace(text)
	var word strings.Builder
	for {
		before, rest, found := strings.Cut(text, markStart)
		word.WriteString(before)
		if !found {
			return `"` + word.String() + `"`
		}
		var variable string
		variable, text, _ = strings.Cut(rest, markEnd)
		if next := []rune(text + " ")[0]; next == '_' || unicode.IsLetter(next) || unicode.IsDigit(next) {
			variable = "{" + variable + "}"
		}
		word.WriteString("$" + variable)
	}
}

// isLocalPath reports whether text, which may contain placeholders, is a valid relative path that stays inside its
// directory.
func isLocalPath(text string) bool { return isSafePath(marks.ReplaceAllString(text, "x")) }
