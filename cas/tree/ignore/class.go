package ignore

import "strings"

// parseClass parses the character class at the beginning of text, such as [a-z], and returns its bytes and its length in
// text. The set is nil if the class is not closed or names an unknown POSIX class. A set never contains the slash.
func parseClass(text string) (set *[256]bool, length int) {
	i := 1
	negated := i < len(text) && (text[i] == '!' || text[i] == '^')
	if negated {
		i++
	}
	set = new([256]bool)
	var last byte // what a range may begin with; 0 for nothing
	for first := true; ; first = false {
		if i >= len(text) {
			return nil, 0
		}
		c := text[i]
		switch {
		case c == ']' && !first:
			for b := range set {
				set[b] = set[b] != negated && b != '/'
			}
			return set, i + 1
		case c == '-' && last != 0 && i+1 < len(text) && text[i+1] != ']':
			i++
			if text[i] == '\\' {
				if i++; i == len(text) {
					return nil, 0
				}
			}
			addRange(set, last, text[i])
			last = 0
		case strings.HasPrefix(text[i:], "[:"):
			name, _, ended := strings.Cut(text[i+2:], "]")
			if !ended {
				return nil, 0
			}
			if name, named := strings.CutSuffix(name, ":"); named {
				ranges := classes[name]
				if ranges == nil {
					return nil, 0
				}
				for _, r := range ranges {
					addRange(set, r.first, r.last)
				}
				i += len("[:") + len(name) + len(":")
				last = 0
				break
			}
			set[c], last = true, c
		case c == '\\':
			if i++; i == len(text) {
				return nil, 0
			}
			c = text[i]
			fallthrough
		default:
			set[c], last = true, c
		}
		i++
	}
}

func addRange(set *[256]bool, first, last byte) {
	for b := int(first); b <= int(last); b++ {
		set[b] = true
	}
}

// classes defines the POSIX character classes for ASCII.
var classes = map[string][]struct{ first, last byte }{
	"alnum":  {{'0', '9'}, {'A', 'Z'}, {'a', 'z'}},
	"alpha":  {{'A', 'Z'}, {'a', 'z'}},
	"blank":  {{'\t', '\t'}, {' ', ' '}},
	"cntrl":  {{0, 0x1f}, {0x7f, 0x7f}},
	"digit":  {{'0', '9'}},
	"graph":  {{'!', '~'}},
	"lower":  {{'a', 'z'}},
	"print":  {{' ', '~'}},
	"punct":  {{'!', '/'}, {':', '@'}, {'[', '`'}, {'{', '~'}},
	"space":  {{'\t', '\r'}, {' ', ' '}},
	"upper":  {{'A', 'Z'}},
	"xdigit": {{'0', '9'}, {'A', 'F'}, {'a', 'f'}},
}
