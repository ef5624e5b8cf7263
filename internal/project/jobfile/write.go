package jobfile

import (
	"fmt"
	"slices"
	"strings"
	"unicode"

	"gavel/internal/base/lazyregexp"
)

// Draft is a job as the file has it, before its matrix is expanded.
type Draft struct {
	Name       string
	Command    []string
	Options    []Option
	Needs      []string
	Manual     bool
	NoGit      bool     // the job needs no commit
	OwnVersion bool     // see Job
	Comments   []string // lines that stand above the job
	// Variables are the names of the variables in the job's matrix. Values[i] lists the values of Variables[i].
	//
	// Each entry of Exclude describes combinations that are left out. It has one value for each of the first few variables,
	// in the order of Variables.
	Variables       []string
	Values, Exclude [][]string
}

func (d *Draft) values(flag string) []string { return (&Job{Options: d.Options}).values(flag) }

// head returns the lines that stand before the job's command.
func (d *Draft) head() (text string) {
	if d.Manual {
		text += "manual = true\n"
	}
	if len(d.Needs) > 0 {
		text += "needs = " + quoteList(d.Needs) + "\n"
	}
	if d.NoGit {
		text += gitKey + " = false\n"
	}
	if d.OwnVersion {
		text += "own-version = true\n"
	}
	var lists, tables []string
	for i, name := range d.Variables {
		lists = append(lists, name+" = "+quoteList(d.Values[i]))
	}
	for _, values := range d.Exclude {
		var pairs []string
		for i, value := range values {
			pairs = append(pairs, d.Variables[i]+" = "+quote(value))
		}
		tables = append(tables, inlineTable(pairs))
	}
	if len(lists) > 0 {
		text += "matrix = " + inlineTable(lists) + "\n"
	}
	if len(tables) > 0 {
		text += "exclude = [\n  " + strings.Join(tables, ",\n  ") + ",\n]\n"
	}
	return text
}

func inlineTable(pairs []string) string { return "{ " + strings.Join(pairs, ", ") + " }" }

// Write returns a file with jobs. Options that several jobs share become defaults.
func Write(jobs ...*Draft) ([]byte, error) {
	for _, j := range jobs {
		for _, o := range j.Options {
			if _, ok := fieldOf(o.Flag); !ok {
				return nil, fmt.Errorf("%s has no field for --%s", Name, o.Flag)
			}
		}
	}
	var defaults strings.Builder
	tables := make([]string, len(jobs))
	for _, f := range fields {
		first := jobs[0].values(f.flag)
		if len(jobs) > 1 && f.shape != paths && !slices.ContainsFunc(jobs, func(j *Draft) bool { return !slices.Equal(j.values(f.flag), first) }) {
			defaults.WriteString(f.line(first))
			continue
		}
		for i, j := range jobs {
			tables[i] += f.line(j.values(f.flag))
		}
	}
	text := "# The jobs of this project. `gavel run` runs them, and `gavel run --help` lists the fields.\n"
	if defaults.Len() > 0 {
		text += "\n[defaults]\n" + defaults.String()
	}
	for i, j := range jobs {
		text += "\n"
		for _, comment := range j.Comments {
			text += "# " + strings.Join(strings.FieldsFunc(strings.ToValidUTF8(comment, "?"), unicode.IsControl), " ") + "\n"
		}
		text += fmt.Sprintf("[jobs.%s]\n%scommand = %s\n%s", j.Name, j.head(), commandValue(j.Command), tables[i])
	}
	_, err := Read([]byte(text))
	return []byte(text), err
}

// line returns the field's line, or "" without values.
func (f field) line(values []string) string {
	if len(values) == 0 {
		return ""
	}
	text := quote(values[0])
	switch f.shape {
	case several, paths:
		text = quoteList(values)
		if f.flag == "fetch" { // each fills a line
			text = "[\n"
			for _, v := range values {
				text += "  " + quote(v) + ",\n"
			}
			text += "]"
		}
	case variables:
		var pairs []string
		for _, v := range values {
			name, value, _ := strings.Cut(v, "=")
			if !jobName.MatchString(name) {
				name = quote(name)
			}
			pairs = append(pairs, name+" = "+quote(value))
		}
		text = inlineTable(pairs)
	case yesOrNo:
		text = values[0]
	}
	return f.key + " = " + text + "\n"
}

var plainWord = lazyregexp.New(`^[\w./,:=+@%-]+$`)

// commandValue writes a command as a line for the shell if that means the same, and else as a list.
func commandValue(command []string) string {
	if len(command) == 3 && command[0] == "sh" && (command[1] == "-ec" || command[1] == "-c" && !strings.ContainsAny(command[2], ";\n")) {
		return quote(command[2]) // -e changes nothing in one list of commands
	}
	if len(command) > 0 && !strings.Contains(command[0], "=") && !slices.ContainsFunc(command, func(w string) bool { return !plainWord.MatchString(w) }) {
		return quote(strings.Join(command, " "))
	}
	return quoteList(command)
}

// Line returns the line of gavel.toml that gives a key a list of strings.
func Line(key string, values []string) string { return key + " = " + quoteList(values) }

func quoteList(values []string) string {
	quoted := make([]string, len(values))
	for i, v := range values {
		quoted[i] = quote(v)
	}
	return "[" + strings.Join(quoted, ", ") + "]"
}

// quote formats text as a TOML string in the style that people write. The TOML library's encoder is not used, because
// it prefers single quotes and sorts keys.
func quote(text string) string {
	if strings.HasSuffix(text, "\n") && !strings.Contains(text, "'''") && !strings.ContainsFunc(text, func(r rune) bool { return r != '\n' && unicode.IsControl(r) }) {
		return "'''\n" + text + "'''"
	}
	if strings.ContainsAny(text, `"\`) && !strings.ContainsFunc(text, func(r rune) bool { return r == '\'' || unicode.IsControl(r) }) {
		return "'" + text + "'"
	}
	var b strings.Builder
	for _, r := range text {
		switch {
		case r == '"' || r == '\\':
			b.WriteString(`\` + string(r))
		case r == '\n':
			b.WriteString(`\n`)
		case unicode.IsControl(r):
			fmt.Fprintf(&b, `\u%04x`, r)
		default:
			b.WriteRune(r)
		}
	}
	return `"` + b.String() + `"`
}
