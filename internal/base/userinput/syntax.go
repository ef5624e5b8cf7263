package userinput

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"gavel/internal/base/lazyregexp"
)

// object checks that text is exactly one JSON object.
func object(text []byte) error {
	if at := invalidUTF8(text); at >= 0 {
		return fmt.Errorf("%w: line %d has the byte %#x, which is not UTF-8: save the file again as UTF-8", ErrNotText, lineAt(text, at), text[at])
	}
	start := bytes.TrimSpace(text)
	if len(start) == 0 {
		return errors.New("it is not a JSON object: it is empty")
	}
	var whole json.RawMessage
	if err := json.Unmarshal(text, &whole); err != nil {
		return Syntax(text, err)
	}
	if start[0] != '{' {
		return errors.New("it is not a JSON object: an object begins with { and ends with }")
	}
	return nil
}

func invalidUTF8(text []byte) int {
	if utf8.Valid(text) {
		return -1
	}
	at := 0
	for {
		r, n := utf8.DecodeRune(text[at:])
		if r == utf8.RuneError && n <= 1 {
			return at
		}
		at += n
	}
}

// Syntax adds the line to an error of encoding/json and, if it can be recognised, the mistake. It
// returns errors that are not about syntax unchanged.
func Syntax(text []byte, err error) error {
	var s *json.SyntaxError
	if !errors.As(err, &s) {
		if start := bytes.TrimSpace(text); len(start) > 0 && start[0] == '"' && sheetRow.Match(start) {
			return &Problem{Line: 1, What: bySpreadsheet}
		}
		return err
	}
	at := min(max(int(s.Offset)-1, 0), len(text))
	for at > 0 && at < len(text) && !utf8.RuneStart(text[at]) { // the offset lies behind the whole character
		at--
	}
	p := &Problem{Line: lineAt(text, at)}
	switch why := cause(text, at, err.Error()); {
	case strings.HasSuffix(s.Error(), "after top-level value") && bytes.HasPrefix(bytes.TrimSpace(text), []byte("{")):
		p.What = fmt.Sprintf("something follows its JSON object: nothing more after the last } is read (%v)", err)
	case strings.HasPrefix(s.Error(), "unexpected end"):
		p.Line = lineAt(text, len(bytes.TrimSpace(text)))
		p.What = fmt.Sprintf("reading its JSON: %v: it ends in the middle, a quote or a closing } or ] is missing", err)
	case why != "":
		p.What = fmt.Sprintf("reading its JSON: %v: %s", err, why)
	default:
		p.What = fmt.Sprintf("reading its JSON: %v", err)
	}
	return p
}

const (
	bySpreadsheet = "a spreadsheet program saved this file and added quotes or separators: write it with a text editor"
	curlyQuotes   = `the line has curly quotes, as Word makes them; JSON wants straight ones: "`
)

var (
	curly     = lazyregexp.New("^[“”„«»‘’]")
	curlyKey  = lazyregexp.New(`”\s*:`)
	curlyEnd  = lazyregexp.New(`”\s*[,}\]]*$`)
	comment   = lazyregexp.New(`^(//|/\*|#)`)
	leading   = lazyregexp.New(`^\w+`)
	sheetRow  = lazyregexp.New(`^\s*("\s*\{|\{\s*[\t;,]|\{"\s*$)|"""|""\w+""`)
	elseWords = map[string]string{"True": "true", "TRUE": "true", "False": "false", "FALSE": "false", "None": "null", "nil": "null", "yes": "true", "no": "false"}
)

// cause returns the likely mistake that made the JSON invalid at a byte offset, or "". says is the error text of
// encoding/json.
func cause(text []byte, at int, says string) string {
	if why := causeOfFile(text, at); why != "" {
		return why
	}
	before, rest := bytes.TrimRight(text[:at], " \t\n"), text[at:]
	last, first, word := byte(0), byte(0), leading.FindString(string(rest[:min(len(rest), 40)]))
	if len(before) > 0 {
		last = before[len(before)-1]
	}
	if len(rest) > 0 {
		first = rest[0]
	}
	isDigit := func(b byte) bool { return '0' <= b && b <= '9' }
	switch {
	case strings.Contains(says, "escape sequence"):
		return `write \\ for a \ in a text; in a path you can also write /`
	case strings.HasSuffix(says, " in string") && curlyEnd.Match(before):
		return curlyQuotes
	case strings.HasSuffix(says, " in string") && first == '\n':
		return "a closing quote is missing at the end of this line"
	case strings.HasSuffix(says, " in string"):
		return `a text contains a tab or another control character: remove it`
	case (first == '}' || first == ']') && last == ',':
		return "there must be no comma before a closing } or ]: remove it"
	case first == ',' && (last == ',' || last == '{' || last == '['):
		return "there is one comma too many: remove it"
	case first == '\'':
		return `JSON wants double quotes: "`
	case first == '=' || first == ';':
		return "JSON has a colon between key and value, and commas between entries"
	case isDigit(first) && last == ',' && len(before) > 1 && isDigit(before[len(before)-2]):
		return "write decimals with a point: 1.25, not 1,25"
	case isDigit(first) && last == '0':
		return "a number must not begin with 0: remove it, or put the whole in quotes"
	case elseWords[word] != "":
		return "JSON writes " + elseWords[word]
	case strings.Contains(says, "object key string"):
		return "keys must be in double quotes"
	case word != "" && strings.Contains(says, "beginning of value"), strings.Contains(says, "in literal"):
		return "text must be in double quotes"
	case strings.Contains(says, "after object key:value pair"), strings.Contains(says, "after array element"):
		return "a comma is missing before it"
	}
	return ""
}

// causeOfFile returns a likely mistake that affects the whole file, or the whole line at a byte offset. It returns ""
// if it recognises none.
func causeOfFile(text []byte, at int) string {
	line := text[bytes.LastIndexByte(text[:at], '\n')+1:]
	line, _, _ = bytes.Cut(line, []byte("\n"))
	blank := func(r string) bool { return bytes.HasPrefix(text[at:], []byte(r)) }
	switch {
	case bytes.HasPrefix(bytes.TrimSpace(text), []byte("<")):
		return "this is a web page or XML: save the file itself, not the page that shows it"
	case bytes.HasPrefix(bytes.TrimSpace(line), []byte("```")):
		return "the lines with ``` belong to Markdown: remove them"
	case comment.Match(text[at:]):
		return "JSON has no comments: remove this one"
	case sheetRow.Match(line):
		return bySpreadsheet
	case curly.Match(text[at:]), curlyKey.Match(line):
		return curlyQuotes
	case slices.ContainsFunc([]string{"\u00a0", "\u2007", "\u202f", "\u200b", "\u3000"}, blank):
		return "the blank there is a special character, as web pages have them: type a normal blank"
	case !bytes.HasPrefix(bytes.TrimSpace(text), []byte("{")) && bytes.ContainsAny(line, "\t;"):
		return "this is a table out of a spreadsheet; want a JSON object, which begins with { and ends with }"
	case !bytes.HasPrefix(bytes.TrimSpace(text), []byte("{")):
		return "want a JSON object, which begins with { and ends with }"
	}
	return ""
}
