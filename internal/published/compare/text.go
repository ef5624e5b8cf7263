package compare

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode/utf8"

	"gavel/verify/diff"
)

// explainText returns sentences that quote the lines that only one of two texts has. It returns nothing if a file is
// not text, or if only white space or the order of lines differs.
func explainText(theirs, ours []byte) (causes []string) {
	if !isText(theirs) || !isText(ours) {
		return nil
	}
	theirLines, ourLines := jsonLines(theirs), jsonLines(ours)
	if theirLines == nil || ourLines == nil {
		theirLines, ourLines = textLines(theirs), textLines(ours)
	}
	if added := onlyIn(theirLines, ourLines); len(added) > 0 {
		causes = append(causes, "only the published file has "+quoteLines(added))
	}
	if lacking := onlyIn(ourLines, theirLines); len(lacking) > 0 {
		causes = append(causes, "only the built file has "+quoteLines(lacking))
	}
	return causes
}

func isText(content []byte) bool {
	return content != nil && len(content) <= maxTextBytes && utf8.Valid(content) && !bytes.Contains(content, []byte{0})
}

func textLines(text []byte) (lines []string) {
	for line := range strings.Lines(string(text)) {
		if line = strings.TrimSpace(line); line != "" {
			lines = append(lines, line)
		}
	}
	return lines
}

// jsonLines flattens a JSON object into one line for each value, such as scripts.postinstall = "node setup.js". It
// returns nil for any other text. The file's own lines are useless for a comparison, because tools such as npm reformat
// all of them when they change one value.
func jsonLines(text []byte) (lines []string) {
	const maxDepth = 8 // deeper objects count as one value
	var visit func(prefix string, raw []byte, depth int) bool
	visit = func(prefix string, raw []byte, depth int) bool {
		var object map[string]json.RawMessage
		if depth == maxDepth || json.Unmarshal(raw, &object) != nil || object == nil {
			return false
		}
		for _, key := range slices.Sorted(maps.Keys(object)) {
			name := prefix + diff.Quote(key)
			if !visit(name+".", object[key], depth+1) {
				var value bytes.Buffer
				_ = json.Compact(&value, object[key]) // it was decoded before
				lines = append(lines, name+" = "+value.String())
			}
		}
		return true
	}
	visit("", text, 0)
	return lines
}

// onlyIn returns the lines that occur more often in the slice some than in the slice others.
func onlyIn(some, others []string) (only []string) {
	left := map[string]int{}
	for _, line := range others {
		left[line]++
	}
	for _, line := range some {
		if left[line]--; left[line] < 0 {
			only = append(only, line)
		}
	}
	return only
}

func quoteLines(lines []string) string {
	var shown []string
	for _, line := range lines[:min(len(lines), maxQuotedLines)] {
		// Quote also quotes a line with a double quote, which harms no terminal.
		if plain := strings.ReplaceAll(line, `"`, "'"); diff.Quote(plain) != plain {
			line = diff.Quote(line)
		}
		shown = append(shown, "`"+line+"`")
	}
	if more := len(lines) - len(shown); more > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(shown, ", "), more)
	}
	return strings.Join(shown, ", ")
}
