package python

import (
	"os"
	"strings"

	"gavel/internal/base/lazyregexp"
)

// line is a logical line of a requirements file, as pip reads it: a line that ends with a backslash is joined with the
// next one, and comments are removed.
type line struct {
	number int    // of its first line in the file
	text   string // with the values of environment variables
	plain  string // as it is written, with the names of the variables
}

var (
	comment  = lazyregexp.New(`(^|\s+)#.*$`)
	remark   = lazyregexp.New(`^\s*#`)
	variable = lazyregexp.New(`\$\{[A-Z0-9_]+\}`)
)

func splitLines(text string) (out []line) {
	joined, first := "", 0
	for i, part := range strings.Split(text, "\n") {
		if first == 0 {
			first = i + 1
		}
		if strings.HasSuffix(part, `\`) && !remark.MatchString(part) {
			joined += strings.Trim(part, `\`)
			continue
		}
		if remark.MatchString(part) {
			part = " " + part // otherwise the # would belong to the word before it
		}
		out = appendLine(out, first, joined+part)
		joined, first = "", 0
	}
	return appendLine(out, first, joined)
}

func appendLine(out []line, number int, text string) []line {
	plain := strings.TrimSpace(comment.ReplaceAllString(text, ""))
	if plain == "" {
		return out
	}
	known := variable.ReplaceAllStringFunc(plain, func(name string) string {
		if value := os.Getenv(name[2 : len(name)-1]); value != "" {
			return value
		}
		return name
	})
	return append(out, line{number, known, plain})
}
