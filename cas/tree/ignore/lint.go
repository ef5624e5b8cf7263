package ignore

import (
	"regexp"
	"strings"
	"unicode/utf8"
)

// Doubt is a line that may have been meant in another way than it was read.
type Doubt struct {
	Line  int // from 1
	Cause string
}

// ParseMeant reads a file as people mean it, also where git finds nothing by what they
// wrote: indented lines, ./ at the beginning, a comment behind a pattern, quotation marks
// around one, and backslashes between directories.
func ParseMeant(content []byte) Patterns {
	patterns, _ := ParseDoubting(content)
	return patterns
}

// ParseDoubting is ParseMeant, and says of which lines the meaning is not certain.
func ParseDoubting(content []byte) (Patterns, []Doubt) {
	var doubts []Doubt
	number := 0
	patterns := parse(content, func(line string) []string {
		number++
		line = normalise(line)
		if line == "" || line[0] == '#' {
			return nil
		}
		readings, cause := readings(line)
		if cause != "" {
			doubts = append(doubts, Doubt{number, cause})
		}
		return readings
	})
	return patterns, doubts
}

// normalise returns a line as git would want it written.
func normalise(line string) string {
	line = strings.TrimLeft(line, " \t")
	for _, comment := range []string{" #", "\t#"} {
		line, _, _ = strings.Cut(line, comment)
	}
	if !strings.HasSuffix(strings.TrimRight(line, "\t "), `\`) {
		line = strings.TrimRight(line, "\t ")
	}
	return belowHere(line)
}

// belowHere writes ./x as /x, which is how git names what lies in the file's directory.
func belowHere(line string) string {
	line, again := strings.CutPrefix(line, "!")
	if below, ok := strings.CutPrefix(line, "./"); ok {
		line = "/" + below
	}
	if again {
		line = "!" + line
	}
	return line
}

// readings are all that a line can mean: as git reads it, and as somebody who does not
// know git's syntax may have meant it. A file that any of them names is ignored, because an
// upload cannot be undone. cause says what is not certain.
func readings(line string) (all []string, cause string) {
	all = []string{line}
	last := line
	if inner, ok := unquoted(last); ok {
		last = belowHere(inner)
		all = append(all, last)
	}
	switch slashed, certain, doubtful := slashes(last); {
	case drive.MatchString(last):
		cause = "it begins with a drive, and names nothing here: write the path relative to this file's directory"
	case certain:
		all = append(all, belowHere(slashed))
	case doubtful:
		cause = `a backslash takes the next character as it is, and separates no directories: write / between them`
	}
	if !utf8.ValidString(line) {
		for _, r := range all[:len(all):len(all)] {
			all = append(all, fromWindows(r))
		}
		cause = "it is not in UTF-8, and was read as Windows-1252, " + fromWindows(line) + ": save the file as UTF-8"
	}
	return all, cause
}

const quotationMarks = "\"'`“”„‟‘’‚«»"

// unquoted is a pattern without the quotation marks around it, and the comma behind them.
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

// slashes writes a slash for each backslash that can separate directories. It is certain
// that one was meant so where git has no use for the backslash, as before a letter;
// doubtful is one before a wildcard, which git then takes for a plain character.
func slashes(line string) (slashed string, certain, doubtful bool) {
	var b strings.Builder
	for i := 0; i < len(line); i++ {
		if line[i] == '[' {
			if set, length := class(line[i:]); set != nil {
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

// drive matches a path that begins as C:\ does.
var drive = regexp.MustCompile(`^[A-Za-z]:[\\/]`)

// windows1252 are the characters of 0x80 to 0x9f; those above are Unicode's own.
var windows1252 = []rune("€\u0081‚ƒ„…†‡ˆ‰Š‹Œ\u008dŽ\u008f\u0090‘’“”•–—˜™š›œ\u009džŸ")

// fromWindows decodes the code page of Western Europe.
func fromWindows(line string) string {
	var b strings.Builder
	for _, c := range []byte(line) {
		if c >= 0x80 && c < 0xa0 {
			b.WriteRune(windows1252[c-0x80])
		} else {
			b.WriteRune(rune(c))
		}
	}
	return b.String()
}
