package ignore

import (
	"fmt"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding/charmap"

	"gavel/internal/base/lazyregexp"
	"gavel/internal/base/userinput"
)

// Doubt is a line of an ignore file whose author may have meant something other than how it was parsed.
type Doubt struct {
	Line  int // from 1
	Cause string
}

// ParseMeant parses a .gavelignore for an upload. Unlike Parse, it understands common mistakes for which git matches
// nothing. These are indented lines, a leading ./, a comment after a pattern, quotation marks around a pattern, and
// backslashes between directories. It also returns the lines whose intended meaning is uncertain.
//
// It fails if the file is not text, or if a pattern is not in UTF-8. Nobody can tell which files such a pattern names,
// so the caller must upload nothing.
func ParseMeant(content []byte) (Patterns, []Doubt, error) {
	text, err := userinput.Text(content)
	if err != nil {
		return nil, nil, err
	}
	var doubts []Doubt
	number := 0
	patterns := parse(string(text), func(line string) []string {
		number++
		readings, cause := interpretations(line)
		if cause != "" {
			doubts = append(doubts, Doubt{number, cause})
		}
		if err == nil && len(readings) > 0 && !utf8.ValidString(readings[0]) {
			err = fmt.Errorf("line %d, %.80q, is not in UTF-8: save the file as UTF-8", number, readings[0])
		}
		return readings
	})
	if err != nil {
		return nil, nil, err
	}
	return patterns, doubts, nil
}

// ParseStored parses the .gavelignore of a commit whose proof or release is checked. It differs from ParseMeant only for
// a pattern that is not in UTF-8. Stored builds have left out the files that such a pattern names in Windows-1252.
func ParseStored(content []byte) (Patterns, error) {
	text, err := userinput.Text(content)
	return parse(string(text), func(line string) []string {
		readings, _ := interpretations(line)
		if len(readings) > 0 && !utf8.ValidString(readings[0]) {
			for _, r := range readings {
				readings = append(readings, fromWindows(r))
			}
		}
		return readings
	}), err
}

// normalise rewrites a line in git's syntax.
func normalise(line string) string {
	line = strings.TrimLeft(line, " \t")
	for _, comment := range []string{" #", "\t#"} {
		line, _, _ = strings.Cut(line, comment)
	}
	if !strings.HasSuffix(strings.TrimRight(line, "\t "), `\`) {
		line = strings.TrimRight(line, "\t ")
	}
	return anchorDotSlash(line)
}

// anchorDotSlash rewrites ./x as /x, which is git's syntax for a path relative to the ignore file's directory.
func anchorDotSlash(line string) string {
	line, again := strings.CutPrefix(line, "!")
	if below, ok := strings.CutPrefix(line, "./"); ok {
		line = "/" + below
	}
	if again {
		line = "!" + line
	}
	return line
}

// interpretations returns all patterns that a line may mean: git's interpretation, and those that a user who does not know
// git's syntax may have intended. A file that matches any of them is ignored, because an upload cannot be undone. cause
// explains any remaining doubt.
func interpretations(line string) (all []string, cause string) {
	if line = normalise(line); line == "" || line[0] == '#' {
		return nil, ""
	}
	all = []string{line}
	last := line
	if inner, ok := unquoted(last); ok {
		last = anchorDotSlash(inner)
		all = append(all, last)
	}
	switch slashed, certain, doubtful := backslashesToSlashes(last); {
	case drive.MatchString(last):
		cause = "it begins with a drive, and names nothing here: write the path relative to this file's directory"
	case certain:
		all = append(all, anchorDotSlash(slashed))
	case doubtful:
		cause = `a backslash takes the next character as it is, and separates no directories: write / between them`
	}
	return all, cause
}

const quotationMarks = "\"'`“”„‟‘’‚«»"

// unquoted removes the quotation marks around a pattern, and any trailing commas, semicolons and spaces. ok is false if
// the pattern is not quoted.
func unquoted(line string) (inner string, ok bool) {
	line, again := strings.CutPrefix(line, "!")
	line = strings.TrimRight(line, ",; ")
	first, n := utf8.DecodeRuneInString(line)
	last, m := utf8.DecodeLastRuneInString(line)
	if len(line) <= n+m || !strings.ContainsRune(quotationMarks, first) || !strings.ContainsRune(quotationMarks, last) {
		return "", false
	}
	inner = line[n : len(line)-m]
	if again {
		inner = "!" + inner
	}
	return inner, true
}

// backslashesToSlashes replaces each backslash that may be meant to separate directories with a slash. The result
// `certain` is true if a backslash was useless as an escape, such as one before a letter. The result `doubtful` is true
// if a backslash stood before a wildcard, where git treats it as an escape.
func backslashesToSlashes(line string) (slashed string, certain, doubtful bool) {
	var b strings.Builder
	for i := 0; i < len(line); i++ {
		if line[i] == '[' {
			if set, length := parseClass(line[i:]); set != nil {
				b.WriteString(line[i : i+length])
				i += length - 1
				continue
			}
		}
		if line[i] != '\\' {
			b.WriteByte(line[i])
			continue
		}
		next := byte('/')
		if i+1 < len(line) {
			next = line[i+1]
		}
		switch next {
		case ' ', '#', '!':
			b.WriteString(line[i : i+2])
			i++
			continue
		case '*', '?', '[':
			doubtful = true
		case '/', '\\':
			certain = true
			i++
		default:
			certain = true
		}
		b.WriteByte('/')
	}
	return b.String(), certain, doubtful
}

// drive matches a path that begins with a Windows drive, such as C:\.
var drive = lazyregexp.New(`^[A-Za-z]:[\\/]`)

// fromWindows converts text from Windows-1252 to UTF-8. The five bytes that Windows-1252 lacks keep their numbers.
func fromWindows(line string) string {
	var b strings.Builder
	for _, c := range []byte(line) {
		r := charmap.Windows1252.DecodeByte(c)
		if r == utf8.RuneError {
			r = rune(c)
		}
		b.WriteRune(r)
	}
	return b.String()
}
