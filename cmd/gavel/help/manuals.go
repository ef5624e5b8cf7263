package help

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"gavel/cmd/gavel/cli"
)

// This file generates manual pages from the help texts of commands, and adds no text of its own. The output is
// reproducible: the same commands and date give the same bytes.

// ManualsCommand returns the command gavel manuals. It is not listed, because only people who package gavel need it.
func ManualsCommand() *cobra.Command {
	return &cobra.Command{
		Use:    "manuals DIR",
		Hidden: true,
		Short:  "write the manual pages",
		Long: `Writes a manual page for each command into the directory DIR, which must exist:
gavel.1, gavel-submit.1 and so on. They have the same text as --help. Their date
is SOURCE_DATE_EPOCH, or today if that is not set.`,
		Args: cli.Wants("DIR"),
		RunE: func(c *cobra.Command, args []string) error {
			date := time.Now()
			if epoch := os.Getenv("SOURCE_DATE_EPOCH"); epoch != "" {
				seconds, err := strconv.ParseInt(epoch, 10, 64)
				if err != nil {
					return cli.Usage("SOURCE_DATE_EPOCH is %q: want seconds since 1970", epoch)
				}
				date = time.Unix(seconds, 0)
			}
			return writeManuals(c.Root(), args[0], date.UTC())
		},
	}
}

// writeManuals writes the pages of c and of every command below it that is listed.
func writeManuals(c *cobra.Command, dir string, date time.Time) error {
	if err := os.WriteFile(filepath.Join(dir, pageOf(c)+".1"), []byte(manual(c, date)), 0o644); err != nil {
		return cli.Refused(fmt.Errorf("writing the manual pages: %w", err))
	}
	for _, below := range c.Commands() {
		if !below.IsAvailableCommand() {
			continue
		}
		if err := writeManuals(below, dir, date); err != nil {
			return err
		}
	}
	return nil
}

// pageOf returns the name of a command's manual page, such as gavel-pool-create.
func pageOf(c *cobra.Command) string { return strings.ReplaceAll(c.CommandPath(), " ", "-") }

// manual returns the text of --help as a manual page, in man(7)'s language. Cobra's own
// converter reads help texts as Markdown, and would join the lines of examples.
func manual(c *cobra.Command, date time.Time) string {
	c.InitDefaultHelpFlag()
	c.InitDefaultVersionFlag()
	var out strings.Builder
	say := func(format string, args ...any) { fmt.Fprintf(&out, format+"\n", args...) }
	say(`.TH "%s" 1 "%s" "gavel %s" "Gavel"`, roff(strings.ToUpper(pageOf(c))), date.Format(time.DateOnly), cli.ReadVersion().Version)
	say(".nr HY 0\n.nh\n.ad l") // paths and flags are copied from here, so no word is broken
	say(".SH NAME\n%s \\- %s", roff(pageOf(c)), roff(c.Short))
	say(".SH SYNOPSIS\n\\fB%s\\fR", roff(strings.TrimSuffix(c.UseLine(), " [flags]")))
	say(".SH DESCRIPTION\n%s", describeInManual(c.Long))
	var also []string
	if c.HasParent() {
		also = append(also, pageOf(c.Parent()))
	}
	if c.HasAvailableSubCommands() {
		say(".SH COMMANDS")
		for _, below := range c.Commands() {
			if below.IsAvailableCommand() {
				say(".TP\n\\fB%s\\fR\n%s", roff(below.CommandPath()), roff(below.Short))
				also = append(also, pageOf(below))
			}
		}
	}
	if c.HasAvailableFlags() {
		say(".SH OPTIONS")
		for line := range strings.Lines(c.LocalFlags().FlagUsages() + c.InheritedFlags().FlagUsages()) {
			name, what, _ := strings.Cut(strings.TrimSpace(line), "   ")
			say(".TP\n\\fB%s\\fR\n%s", roff(name), roff(strings.TrimSpace(what)))
		}
	}
	if len(also) > 0 {
		say(".SH SEE ALSO")
		for i, page := range also {
			say("\\fB%s\\fR(1)%s", roff(page), strings.Repeat(",", min(1, len(also)-1-i)))
		}
	}
	return out.String()
}

// describeInManual joins the lines of each paragraph, and keeps indented lines (examples and tables)
// as they are.
func describeInManual(manual string) string {
	var out, flowing, fixed []string
	end := func() {
		if len(flowing) > 0 {
			out = append(out, ".PP", roff(strings.Join(flowing, " "))) // one line: troff puts two blanks after one that ends a sentence
		}
		if len(fixed) > 0 {
			out = append(out, example(fixed))
		}
		flowing, fixed = nil, nil
	}
	for line := range strings.Lines(strings.Trim(manual, "\n")) {
		line = strings.TrimRight(line, " \n")
		switch {
		case line == "" && len(fixed) > 0:
			fixed = append(fixed, "") // what follows may go on with the example
		case line == "":
			end()
		case line[0] == ' ':
			if len(flowing) > 0 {
				end()
			}
			fixed = append(fixed, line)
		default:
			if len(fixed) > 0 {
				end()
			}
			flowing = append(flowing, line)
		}
	}
	end()
	return strings.Join(out, "\n")
}

// pageMargin is the left indent of the text on a manual page, which is cli.UsualColumns wide.
const pageMargin = 7

// example formats lines as a verbatim block of a manual page. It shifts the block into the left margin if it is too
// wide.
func example(lines []string) string {
	var text strings.Builder
	widest := 0
	for _, line := range lines {
		widest = max(widest, utf8.RuneCountInString(line))
		text.WriteString(roff(line) + "\n")
	}
	shown := ".EX\n" + strings.TrimRight(text.String(), "\n") + "\n.EE"
	if left := min(widest-(cli.UsualColumns-pageMargin), pageMargin); left > 0 {
		shown = fmt.Sprintf(".in -%dn\n%s\n.in", left, shown)
	}
	return ".PP\n" + shown
}

// roff escapes a line so that it is shown, and can be copied, unchanged. Otherwise troff would
// turn hyphens and quotes into typographic characters.
func roff(line string) string {
	var out strings.Builder
	if strings.HasPrefix(line, ".") {
		out.WriteString(`\&`)
	}
	for _, r := range line {
		switch r {
		case '\\':
			out.WriteString(`\e`)
		case '-':
			out.WriteString(`\-`)
		case '\'':
			out.WriteString(`\(aq`)
		case '`':
			out.WriteString(`\(ga`)
		case '^':
			out.WriteString(`\(ha`)
		case '~':
			out.WriteString(`\(ti`)
		default:
			if r > '~' {
				fmt.Fprintf(&out, `\[u%04X]`, r)
				continue
			}
			out.WriteRune(r)
		}
	}
	return out.String()
}
