package jobfile

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/pelletier/go-toml/v2"
	"github.com/pelletier/go-toml/v2/unstable"

	"gavel/internal/base/lazyregexp"
	"gavel/internal/base/userinput"
)

// value is a TOML value with its position in the file. Values are built from the TOML library's parser, because its
// decoder reports neither lines nor the order of keys, and reads 1.20 as 1.2.
type value struct {
	place
	key   string
	kind  unstable.Kind // Table, Array, or that of a single value
	text  string        // of a single value; a number as it was typed
	parts []*value      // of a table or a list, in the file's order
	byKey map[string]*value
	depth int
}

// parse returns the table at the top of a file.
func parse(raw []byte) (*value, error) {
	tooLarge := fmt.Errorf("it is larger than %d KiB: move long commands into scripts", MaxBytes>>10)
	if len(raw) > 2*MaxBytes+2 {
		return nil, tooLarge
	}
	text, err := userinput.Text(raw)
	if err != nil {
		return nil, err
	}
	if len(text) > MaxBytes {
		return nil, tooLarge
	}
	// Some editors leave blanks at the ends of lines and others remove them. After a backslash they would change a command.
	lines := bytes.Split(text, []byte("\n"))
	for i, line := range lines {
		lines[i] = bytes.TrimRight(line, " \t")
		if !utf8.Valid(line) {
			return nil, place{line: i + 1}.Wrong("the text is not encoded in UTF-8: save it as UTF-8")
		}
	}
	text = bytes.Join(lines, []byte("\n"))
	if err := toml.Unmarshal(text, new(map[string]any)); err != nil {
		return nil, explain(err, lines)
	}
	b := &builder{}
	for at, c := range text {
		if c == '\n' {
			b.ends = append(b.ends, uint32(at))
		}
	}
	return b.document(text)
}

// mistakes matches common kinds of lines that are not valid TOML, each with an explanation for the user.
var mistakes = []struct {
	line  *lazyregexp.Regexp
	cause string
}{
	{lazyregexp.New(`^(<{7}|={7}|>{7})`), "git has marked a conflict here: resolve it"},
	{lazyregexp.New("^\\s*```"), "this is Markdown around the text: remove the line"},
	{lazyregexp.New(`(?i)^\s*<(!doctype|html)`), "this is a web page: save the raw file"},
	{lazyregexp.New(`^[^"']*[“”‘’„]|[“”‘’„][\],]*$`), `it has curly quotes, which some editors make: type " instead`},
	{lazyregexp.New(`^[^"']*[\x{a0}\x{2000}-\x{200d}\x{202f}\x{3000}\x{feff}]`), "it has a special blank, perhaps from a web page: type the line again"},
	{lazyregexp.New(`^\s*(//|;)`), "comments begin with #"},
	{lazyregexp.New(`^\s*[\w-]+\s*:`), "this looks like YAML: write KEY = VALUE"},
	{lazyregexp.New(`^\s*"(.*""|\[.*\]"$)`), "a spreadsheet has put quotes around it: save it with a text editor"},
	{lazyregexp.New(`=\s*\[?\s*(True|False|TRUE|FALSE|yes|no)$`), "write true or false"},
	{lazyregexp.New(`^[^"']*=\s*\[?\s*([A-Za-z./~$]|[\d.]+[A-Za-z%])[^"']*$`), `text needs quotes, as in "4GiB" or "make all"`},
	{lazyregexp.New(`"[^"]*\\[^"\\nt]`), `a backslash between " begins an escape: write / in paths, and put other text between ' instead`},
}

var keyOfLine = lazyregexp.New(`^\s*([\w.-]{1,100})\s*=`)

// explain adds the line and the field to an error of the TOML library. If the line shows a common mistake, it also
// replaces the message with an explanation.
func explain(err error, lines [][]byte) error {
	what := strings.TrimPrefix(err.Error(), "toml: ")
	decoding, ok := errors.AsType[*toml.DecodeError](err)
	if !ok {
		return errors.New(what)
	}
	row, _ := decoding.Position()
	line := lines[min(max(row, 1), len(lines))-1]
	if !strings.Contains(what, "already") { // a repeated key is well-formed
		for _, m := range mistakes {
			if m.line.Match(line) {
				what = m.cause
				break
			}
		}
	}
	if key := keyOfLine.FindSubmatch(line); key != nil {
		return place{row, string(key[1])}.Wrong("cannot be read: %.200s", what)
	}
	return place{line: row}.Wrong("%.200s", what)
}

// builder builds the tree of values from a text that the TOML library has already validated.
type builder struct {
	ends []uint32 // the offsets of its line ends
	err  error
}

func (b *builder) document(text []byte) (*value, error) {
	top := &value{kind: unstable.Table}
	table := top
	var p unstable.Parser
	for p.Reset(text); b.err == nil && p.NextExpression(); {
		switch e := p.Expression(); e.Kind {
		case unstable.Table:
			table = b.descend(top, e)
		case unstable.ArrayTable:
			list := b.descend(top, e)
			list.kind = unstable.Array
			table = b.add(list, b.line(e.Child(), list.line), "")
		case unstable.KeyValue:
			b.fill(b.descend(table, e), e.Value())
		}
	}
	return top, errors.Join(b.err, p.Error())
}

// descend returns the value below v at the dotted key of the node e. It creates missing tables on the way.
func (b *builder) descend(v *value, e *unstable.Node) *value {
	for keys := e.Key(); b.err == nil && keys.Next(); {
		if v.kind == unstable.Array && len(v.parts) > 0 {
			v = v.parts[len(v.parts)-1]
		}
		key := string(keys.Node().Data)
		if v.byKey[key] == nil {
			if v.byKey == nil {
				v.byKey = map[string]*value{}
			}
			v.byKey[key] = b.add(v, b.line(keys.Node(), v.line), key)
		}
		v = v.byKey[key]
	}
	return v
}

// add adds an empty table to a table or a list.
func (b *builder) add(to *value, line int, key string) *value {
	v := &value{place: place{line, to.field}, key: key, kind: unstable.Table, depth: to.depth + 1}
	if to.kind == unstable.Table {
		v.field = strings.TrimPrefix(fmt.Sprintf("%s.%.100s", to.field, key), ".")
	}
	if v.depth > maxDepth {
		b.err = v.Wrong("is nested more than %d deep", maxDepth)
	}
	to.parts = append(to.parts, v)
	return v
}

func (b *builder) fill(v *value, n *unstable.Node) {
	switch n.Kind {
	case unstable.InlineTable:
		for parts := n.Children(); b.err == nil && parts.Next(); {
			b.fill(b.descend(v, parts.Node()), parts.Node().Value())
		}
	case unstable.Array:
		v.kind = unstable.Array
		for parts := n.Children(); b.err == nil && parts.Next(); {
			b.fill(b.add(v, b.line(parts.Node(), v.line), ""), parts.Node())
		}
	default:
		v.kind, v.text = n.Kind, string(n.Data)
	}
}

// line returns the line number of a node. The parser gives some kinds of node no position, and for these line returns
// its second argument.
func (b *builder) line(n *unstable.Node, otherwise int) int {
	if n.Raw.Length == 0 {
		return otherwise
	}
	before, _ := slices.BinarySearch(b.ends, n.Raw.Offset)
	return before + 1
}

// single returns a string, a number or a boolean as text.
func (v *value) single() (string, error) {
	switch {
	case v.kind == unstable.Table || v.kind == unstable.Array:
		return "", v.Wrong("must be one value, not a list or a table")
	case strings.Contains(v.text, "\x00"):
		return "", v.Wrong("has a NUL character")
	}
	return v.text, nil
}

// list returns the elements of a list. A single value counts as a list of one.
func (v *value) list() []*value {
	if v.kind == unstable.Array {
		return v.parts
	}
	return []*value{v}
}

// table returns the entries of a table, or nil if v is nil. If v is not a table, the error shows example as the
// expected form.
func (v *value) table(example string) ([]*value, error) {
	switch {
	case v == nil:
		return nil, nil
	case v.kind != unstable.Table:
		return nil, v.Wrong("must be a table, as in %s", example)
	}
	return v.parts, nil
}

func (v *value) boolean() (bool, error) {
	if v.kind != unstable.Bool {
		return false, v.Wrong("must be true or false, without quotes")
	}
	return v.text == "true", nil
}
