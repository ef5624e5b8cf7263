package cli

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"golang.org/x/term"
	"golang.org/x/text/width"
)

const (
	// UsualColumns is the assumed width of a terminal that does not report its width.
	UsualColumns = 80
	// fewestColumns is the smallest width to which text is fitted.
	fewestColumns = 20
)

// Columns returns the width of the terminal w in columns. It returns 0 if w is not a terminal, which turns line
// wrapping off.
func Columns(w io.Writer) int {
	f, ok := Underlying(w).(*os.File)
	if !ok || !IsTerminal(w) {
		return 0
	}
	if n, _, err := term.GetSize(int(f.Fd())); err == nil && n > 0 {
		return max(n, fewestColumns)
	}
	return UsualColumns
}

// Fit wraps lines that are longer than width columns at word boundaries, and indents the continuation lines by two more
// columns. It never splits a word. With width 0 it changes nothing.
func Fit(text string, width int) string {
	if width <= 0 {
		return text
	}
	var out strings.Builder
	for line := range strings.Lines(text) {
		wrapLine(&out, line, width, 2)
	}
	return out.String()
}

// reflow wraps text like Fit, but first joins consecutive unindented lines into paragraphs.
func reflow(text string, width int) string {
	var out strings.Builder
	paragraph := ""
	end := func() {
		wrapLine(&out, paragraph, width, 0)
		paragraph = ""
	}
	for line := range strings.Lines(text) {
		if strings.TrimSpace(line) == "" || line[0] == ' ' {
			end()
			wrapLine(&out, line, width, 2)
			continue
		}
		if paragraph != "" {
			paragraph = strings.TrimRight(paragraph, "\n") + " "
		}
		paragraph += line
	}
	end()
	return out.String()
}

// wrapLine writes one line to out, wrapped to width columns. Continuation lines are indented by hang more columns.
func wrapLine(out *strings.Builder, line string, width, hang int) {
	if ShownWidth(strings.TrimRight(line, "\n")) <= width {
		out.WriteString(line)
		return
	}
	indent := line[:len(line)-len(strings.TrimLeft(line, " "))]
	out.WriteString(indent)
	at, rest := len(indent), line[len(indent):]
	begun := false // the line has a word already
	for rest != "" {
		word := strings.TrimLeft(rest, " ")
		gap := len(rest) - len(word)
		from := 0
		if strings.HasPrefix(word, "`") { // a command stays whole, to be copied
			from = 1 + max(0, strings.IndexByte(word[1:], '`'))
		}
		if end := strings.IndexByte(word[from:], ' '); end >= 0 {
			word = word[:from+end]
		}
		rest = rest[gap+len(word):]
		n := ShownWidth(strings.TrimRight(word, "\n"))
		if begun && at+gap+n > width {
			out.WriteString("\n" + indent + strings.Repeat(" ", hang))
			at, gap = len(indent)+hang, 0
		}
		out.WriteString(strings.Repeat(" ", gap) + word)
		at += gap + n
		begun = true
	}
}

// ShownWidth counts the columns that a text takes, without the codes that colour it.
func ShownWidth(text string) (n int) {
	for {
		before, after, found := strings.Cut(text, "\x1b[")
		for _, r := range before {
			n += columnsOf(r)
		}
		if !found {
			return n
		}
		_, text, _ = strings.Cut(after, "m")
	}
}

// columnsOf returns the display width of r: 2 for a wide East Asian character, 0 for a combining accent, and otherwise
// 1.
func columnsOf(r rune) int {
	if r < utf8.RuneSelf {
		return 1
	}
	if unicode.Is(unicode.Mn, r) {
		return 0
	}
	if kind := width.LookupRune(r).Kind(); kind == width.EastAsianWide || kind == width.EastAsianFullwidth {
		return 2
	}
	return 1
}

// cutTo shortens text to one line of width columns.
func cutTo(text string, width int) string {
	text, _, _ = strings.Cut(text, "\n")
	if width <= 0 || ShownWidth(text) <= width {
		return text
	}
	for i, r := range text {
		if width -= columnsOf(r); width < 1 {
			return text[:i] + "…"
		}
	}
	return text
}

// WrapManuals fits every command's manual and list of flags to the terminal.
func WrapManuals(root *cobra.Command) {
	help := root.HelpFunc()
	root.SetHelpFunc(func(c *cobra.Command, args []string) {
		out := c.OutOrStdout()
		width := Columns(out)
		if width == 0 {
			width = UsualColumns
		}
		var text bytes.Buffer
		c.SetOut(&text)
		help(c, args)
		c.SetOut(out)
		manual := strings.Replace(text.String(), strings.TrimSpace(c.Long), reflow(strings.TrimSpace(c.Long), width), 1)
		for _, flags := range []*pflag.FlagSet{c.LocalFlags(), c.InheritedFlags()} {
			if list := strings.TrimSpace(flags.FlagUsages()); list != "" {
				manual = strings.Replace(manual, list, strings.TrimSpace(flags.FlagUsagesWrapped(width)), 1)
			}
		}
		fmt.Fprint(out, Fit(manual, width))
	})
}
