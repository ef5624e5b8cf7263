package detect

import (
	"slices"
	"strconv"
	"strings"

	"gavel/internal/base/lazyregexp"
)

// starlarkToken matches one Starlark token: a comment, a string, a word, a line end or any other character.
var starlarkToken = lazyregexp.New(`#.*|"""(?s:.*?)"""|'''(?s:.*?)'''|"(?:\\.|[^"\\\n])*"|'(?:\\.|[^'\\\n])*'|\w+|[=!<>]=|\n|\S`)

// literal is the value of a Starlark expression. A string has one element. A list has its strings, followed by an empty
// string. A literal is nil if only Bazel can compute the value.
type literal []string

func (v literal) first() string { return append(v[:len(v):len(v)], "")[0] }

// call is a Starlark function call, with the values of those arguments that are strings or lists of strings.
type call struct {
	function string
	head     string // the first token of the arguments
	plain    []literal
	named    map[string]literal
}

// starlark is a minimal parser that finds the function calls in a Bazel file without running them. It evaluates only
// constants, +, % and format.
type starlark struct {
	tokens    []string // that are left
	constants map[string]literal
	visit     func(call)
	depth     int
}

// readStarlark visits each call in text. It adds the file's constants to constants.
func readStarlark(text string, constants map[string]literal, visit func(call)) {
	s, open := &starlark{constants: constants, visit: visit}, 0
	for _, token := range starlarkToken.FindAllString(text, -1) {
		switch token {
		case "(", "[", "{":
			open++
		case ")", "]", "}":
			open--
		}
		if token[0] != '#' && (token != "\n" || open <= 0) {
			s.tokens = append(s.tokens, token)
		}
	}
	s.items("", "\n", constants)
}

func (s *starlark) peek() string { return literal(s.tokens[:min(1, len(s.tokens))]).first() }

func (s *starlark) next() string {
	token := s.peek()
	s.tokens = s.tokens[min(1, len(s.tokens)):]
	return token
}

// accept consumes the given tokens if they come next, and reports whether they did.
func (s *starlark) accept(tokens ...string) bool {
	found := slices.Equal(s.tokens[:min(len(tokens), len(s.tokens))], tokens)
	if found {
		s.tokens = s.tokens[len(tokens):]
	}
	return found
}

// items parses expressions up to the token `end`. It stores those of the form NAME = VALUE in named, and returns the
// others.
func (s *starlark) items(end, separator string, named map[string]literal) (plain []literal) {
	s.depth++
	for len(s.tokens) > 0 && !s.accept(end) {
		if s.accept(separator) {
			continue
		}
		var name string
		if len(s.tokens) > 1 && s.tokens[1] == "=" {
			name, s.tokens = s.tokens[0], s.tokens[2:]
		}
		value := s.sum()
		for !slices.Contains([]string{"", end, separator}, s.peek()) { // such as a condition
			value = nil
			s.sum()
		}
		if name == "" {
			plain = append(plain, value)
		} else {
			named[name] = value
		}
	}
	s.depth--
	return plain
}

// sum parses terms that are joined by +, and concatenates their strings.
func (s *starlark) sum() literal {
	value := s.term()
	for s.accept("+") {
		if right := s.term(); len(value) == 1 && len(right) == 1 {
			value = bounded(value[0] + right[0])
		} else {
			value = nil
		}
	}
	return value
}

// term parses an operand, and applies a following % or .format to it.
func (s *starlark) term() literal {
	value := s.operand()
	if s.accept("%") {
		return fill(value, percentField, s.operand(), nil)
	}
	if s.depth < maxStarlarkDepth && s.accept(".", "format", "(") {
		named := map[string]literal{}
		return fill(value, braceField, flatten(s.items(")", ",", named)), named)
	}
	return value
}

func (s *starlark) operand() literal {
	switch token := s.next(); {
	case token == "" || s.depth >= maxStarlarkDepth:
	case token == "def":
		s.next() // its parameters are no call
	case token == "(":
		return flatten(s.items(")", ",", map[string]literal{}))
	case token == "[":
		return flatten(append(s.items("]", ",", map[string]literal{}), literal{""}))
	case token == "{":
		s.items("}", ",", map[string]literal{})
	case token[0] == '"' || token[0] == '\'':
		if len(token) > 1 && !strings.Contains(token, `\`) {
			return bounded(strings.Trim(token, token[:1]))
		}
	case s.accept("("):
		c := call{function: token, head: s.peek(), named: map[string]literal{}}
		c.plain = s.items(")", ",", c.named)
		s.visit(c)
	default:
		return s.constants[token]
	}
	return nil
}

// flatten returns the strings of a list, or nil if one is unknown.
func flatten(items []literal) literal {
	var all literal
	for _, item := range items {
		if all = append(all, item...); item == nil || len(all) > maxStarlarkBytes {
			return nil
		}
	}
	return all
}

func bounded(text string) literal {
	if len(text) > maxStarlarkBytes {
		return nil
	}
	return literal{text}
}

var percentField, braceField = lazyregexp.New(`%.`), lazyregexp.New(`\{[^{}]*\}`)

// fill substitutes the arguments for the fields of a Starlark format string.
func fill(pattern literal, field *lazyregexp.Regexp, plain literal, named map[string]literal) literal {
	used, size, known := 0, 0, len(pattern) == 1
	filled := field.ReplaceAllStringFunc(pattern.first(), func(f string) string {
		name := strings.Trim(f, "{}")
		if f == "%s" || f == "{}" {
			name, used = strconv.Itoa(used), used+1
		}
		value := named[name]
		if at, err := strconv.Atoi(name); err == nil && at >= 0 && at < len(plain) {
			value = plain[at : at+1]
		}
		size += len(value.first())
		if known = known && len(value) == 1 && size <= maxStarlarkBytes; !known {
			return ""
		}
		return value[0]
	})
	if !known {
		return nil
	}
	return bounded(filled)
}
