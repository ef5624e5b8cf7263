package bazelcall

import (
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"gavel/internal/bazel/resultcheck"
)

// A later call of Bazel must have the build's configuration, although its command reads other lines of the rc files. It gets the
// missing lines in a private rc file, because other users of the machine can read a command line.
//
// The call keeps the user's rc files if it can, since a wrapper of Bazel may add such a file. If these files have a line that
// would do harm, the private file replaces them.

// sectionsOf lists the kinds of lines that each command reads, in Bazel's order.
var sectionsOf = map[string][]string{
	"build":    {"always", "common", "build"},
	"test":     {"always", "common", "build", "test"},
	"coverage": {"always", "common", "build", "test", "coverage"},
	"run":      {"always", "common", "build", "run"},
	"aquery":   {"always", "common", "build", "aquery"},
	"cquery":   {"always", "common", "build", "test", "cquery"},
}

// rcLine is a run of words from the rc files, all for one section and one --config.
type rcLine struct {
	file    int    // its place among the options rc_source
	section string // such as build
	config  string // with its colon, such as :ci, or empty
	words   []string
}

// rcLines returns the lines of all rc files. Bazel reports each of their words as FILE:SECTION[:CONFIG]=WORD.
func (e *Events) rcLines() (lines []rcLine) {
	for _, override := range valuesOf(e.original, "default_override") {
		head, word, _ := strings.Cut(override, "=")
		number, name, _ := strings.Cut(head, ":")
		file, err := strconv.Atoi(number)
		if err != nil || file == 0 { // as file 0, Bazel's client describes the terminal
			continue
		}
		section, _, _ := strings.Cut(name, ":")
		line := rcLine{file: file, section: section, config: strings.TrimPrefix(name, section)}
		if n := len(lines); n == 0 || lines[n-1].file != file || lines[n-1].section != line.section || lines[n-1].config != line.config {
			lines = append(lines, line)
		}
		last := &lines[len(lines)-1]
		last.words = append(last.words, word)
	}
	return lines
}

// optionsIn returns the options of a line, without its targets.
func (e *Events) optionsIn(line rcLine) [][]string {
	return optionsAmong(line.words, func(flag, word string) bool {
		return takesValueApart(e.options, flag, word) || !slices.Contains(e.residue, word) && !strings.HasPrefix(word, "-")
	})
}

// startupFor writes the private rc file for a command, and returns the startup options of that call.
func (b *Bazel) startupFor(e *Events, command string, more []string) ([]string, error) {
	lines := e.rcLines()
	startup := slices.Clone(b.Line.Startup)
	sections := sectionsOf[b.Line.Command]
	var rc string
	if b.canKeepRCFiles(e, lines, command) {
		missing := slices.DeleteFunc(slices.Clone(sections), func(s string) bool { return slices.Contains(sectionsOf[command], s) })
		rc = e.rcText(lines, missing, command)
	} else {
		rc = e.startupText() + e.rcText(b.aroundWrapper(e, lines, command), sections, "build")
		startup = slices.DeleteFunc(startup, namesRCFile)
		for _, base := range valuesOf(e.startup, "output_base") {
			startup = append(startup, "--output_base="+base)
		}
		startup = append(startup, "--nosystem_rc", "--noworkspace_rc", "--nohome_rc")
	}
	for _, option := range more {
		rc += command + " " + rcWord(option) + "\n"
	}
	if rc == "" {
		return startup, nil
	}
	private := filepath.Join(b.Dir, "private.bazelrc")
	return append(startup, "--bazelrc="+private), os.WriteFile(private, []byte(rc), 0o600)
}

// aroundWrapper adapts the lines of all rc files to a call to which a wrapper of Bazel adds its own rc file again. It leaves out the
// lines that the call reads there. It keeps the order, because the private file is read last, but lines for common come first.
func (b *Bazel) aroundWrapper(e *Events, lines []rcLine, command string) (adapted []rcLine) {
	first, end := b.wrappersFiles(e)
	var moved []rcLine
	for _, line := range lines {
		switch {
		case line.file < first && line.section == "build":
			line.section = "common"
			moved = append(moved, line)
		case line.file < first || line.file >= end || !slices.Contains(sectionsOf[command], line.section):
			adapted = append(adapted, line)
		}
	}
	return append(adapted, moved...)
}

// wrappersFiles returns the range of rcLine.file that a wrapper has added by --bazelrc, with the files that these import. Both
// numbers are 0 if there is no such file.
func (b *Bazel) wrappersFiles(e *Events) (first, end int) {
	sources := valuesOf(e.original, "rc_source")
	for _, o := range e.typedStartup {
		option := resultcheck.FromBazel(o.CombinedForm)
		name, found := strings.CutPrefix(option, "--bazelrc=")
		at := slices.IndexFunc(sources, func(source string) bool { return found && isSameFile(source, name) })
		switch ofUser := slices.Contains(b.Line.Startup, option); {
		case at < 0:
		case !ofUser && first == 0:
			first = at
			end = len(sources)
		case ofUser && first > 0:
			return first, at
		}
	}
	return first, end
}

func isSameFile(a, b string) bool {
	one, err := os.Stat(a)
	if err != nil {
		return false
	}
	other, err := os.Stat(b)
	return err == nil && os.SameFile(one, other)
}

func namesRCFile(option string) bool { return strings.HasPrefix(option, "--bazelrc=") }

// canKeepRCFiles reports whether a command can read the user's rc files. It cannot if it would read a line that the build has not
// read, or get a target or one of ownOptions from them. Bazel 4 also reads only one file of --bazelrc.
func (b *Bazel) canKeepRCFiles(e *Events, lines []rcLine, command string) bool {
	harms := func(line rcLine) bool {
		hasOtherWords := len(forOtherCommands(e.optionsIn(line))) < len(line.words)
		return slices.Contains(sectionsOf[command], line.section) && (hasOtherWords || !slices.Contains(sectionsOf[b.Line.Command], line.section))
	}
	return !slices.ContainsFunc(lines, harms) && !slices.ContainsFunc(b.Line.Startup, namesRCFile)
}

// rcText returns the lines of some sections in the order of these sections, as lines for another command.
func (e *Events) rcText(lines []rcLine, sections []string, command string) string {
	var text strings.Builder
	for _, section := range sections {
		for _, line := range lines {
			if line.section != section {
				continue
			}
			head := command
			if section == "always" || section == "common" { // Bazel may ignore an option of such a line
				head = section
			}
			text.WriteString(rcWord(head+line.config) + " --noannounce_rc ") // a line without words would define no --config
			for _, word := range forOtherCommands(e.optionsIn(line)) {
				text.WriteString(rcWord(word) + " ")
			}
			text.WriteString("\n")
		}
	}
	return text.String()
}

var rcEscapes = strings.NewReplacer(`\`, `\\`, `"`, `\"`, `'`, `\'`, " ", `\ `, "\t", "\\\t", "#", `\#`)

func rcWord(word string) string { return rcEscapes.Replace(word) }

// startupText returns the startup lines of all rc files that the build has read. The events lack these lines.
func (e *Events) startupText() string {
	var lines strings.Builder
	for _, rc := range valuesOf(e.options, "rc_source") {
		if text, err := os.ReadFile(rc); err == nil && filepath.IsAbs(rc) { // the first source is the word "client"
			lines.WriteString(startupLines(string(text)))
		}
	}
	return lines.String()
}

// startupLines returns the lines of an rc file that have startup options.
func startupLines(rc string) string {
	var kept strings.Builder
	for line := range strings.Lines(strings.NewReplacer("\\\r\n", "", "\\\n", "").Replace(rc)) {
		if words := strings.Fields(line); len(words) > 0 && (words[0] == "startup" || strings.HasPrefix(words[0], "startup:")) {
			kept.WriteString(strings.TrimSpace(line) + "\n")
		}
	}
	return kept.String()
}
