package userinput

import (
	"bytes"
	"encoding"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"unicode"
)

// Options controls how strictly a JSON file is read.
type Options struct {
	ExactCase bool // a key with other capitals is unknown
	NoNull    bool // refuse null; otherwise it means that the key was left out
	MoreKeys  bool // ignore unknown keys, because programs of other versions write the file too
}

// Lines has the line number of each key in a file, by the key's path: "name", "peers[0].name".
type Lines map[string]int

// Problem is a mistake in a file, with its line and key.
type Problem struct {
	Line  int    // 0 where it is not known
	Field string // empty if it does not concern a key
	What  string
}

func (p *Problem) Error() string {
	text := p.What
	if p.Field != "" {
		text = strconv.Quote(p.Field) + " " + text
	}
	if p.Line > 0 {
		text = fmt.Sprintf("line %d: %s", p.Line, text)
	}
	return text
}

// At returns the error for a key whose value is well-formed, but not acceptable.
func At(field, format string, args ...any) error {
	return &Problem{Field: field, What: fmt.Sprintf(format, args...)}
}

// Place sets the line number in an error that At returned, and returns that error.
func (l Lines) Place(err error) error {
	if p := new(Problem); errors.As(err, &p) && p.Line == 0 {
		p.Line = l[p.Field]
	}
	return err
}

// wanter is implemented by types that can describe their expected input, for use in an error message.
type wanter interface{ Wants() string }

// JSON reads a file with one JSON object into a pointer to a struct. It refuses unknown and
// repeated keys, values of another type, and common mistakes in JSON. The error gives the line and
// what belongs there.
func JSON(raw []byte, into any, o Options) (Lines, error) {
	text, err := Text(raw)
	if err != nil {
		return nil, err
	}
	if err := object(text); err != nil {
		return nil, err
	}
	w := &walker{text: text, d: json.NewDecoder(bytes.NewReader(text)), o: o, lines: Lines{}}
	if err := w.value(reflect.TypeOf(into).Elem(), ""); err != nil {
		return nil, err
	}
	if err := json.Unmarshal(text, into); err != nil {
		return nil, fmt.Errorf("reading its JSON: %w", err)
	}
	return w.lines, nil
}

// walker walks through a syntactically valid object together with the type into which it is read.
type walker struct {
	text  []byte
	d     *json.Decoder
	o     Options
	lines Lines

	counted, ends int // counted: bytes in which line endings were counted; ends: their number
}

// line returns the number of the current line.
func (w *walker) line() int {
	at := int(w.d.InputOffset())
	w.ends += bytes.Count(w.text[w.counted:at], []byte("\n"))
	w.counted = at
	return 1 + w.ends
}

// next returns the first byte of the next value.
func (w *walker) next() byte {
	rest := bytes.TrimLeft(w.text[w.d.InputOffset():], " \t\n:,")
	return rest[0] // the syntax is valid, so there is a next value
}

var (
	fromJSON = reflect.TypeFor[json.Unmarshaler]()
	fromText = reflect.TypeFor[encoding.TextUnmarshaler]()
)

func (w *walker) value(t reflect.Type, place string) error {
	for t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	own := reflect.PointerTo(t).Implements(fromJSON) || reflect.PointerTo(t).Implements(fromText)
	switch next := w.next(); {
	case next == 'n' || own:
	case next == '{' && t.Kind() == reflect.Struct, next == '{' && t.Kind() == reflect.Map:
		return w.object(t, place)
	case next == '[' && t.Kind() == reflect.Slice:
		return w.list(t.Elem(), place)
	}
	var raw json.RawMessage
	if err := w.d.Decode(&raw); err != nil {
		return fmt.Errorf("reading its JSON: %w", err)
	}
	return w.leaf(t, place, raw)
}

func (w *walker) list(of reflect.Type, place string) error {
	if _, err := w.d.Token(); err != nil {
		return err
	}
	for i := 0; w.d.More(); i++ {
		if err := w.value(of, fmt.Sprintf("%s[%d]", place, i)); err != nil {
			return err
		}
	}
	_, err := w.d.Token()
	return err
}

func (w *walker) object(t reflect.Type, place string) error {
	if _, err := w.d.Token(); err != nil {
		return err
	}
	whose, prefix := "it", ""
	if place != "" {
		whose, prefix = strconv.Quote(place), place+"."
	}
	first := map[string]int{}
	for w.d.More() {
		token, err := w.d.Token()
		if err != nil {
			return err
		}
		key, _ := token.(string) // a key is always a string; otherwise Token returns an error
		name, of := key, t
		if t.Kind() == reflect.Map {
			of = t.Elem()
		} else if name, of = w.field(t, key); of == nil && w.o.MoreKeys {
			if err := w.d.Decode(new(json.RawMessage)); err != nil {
				return err
			}
			continue
		} else if of == nil {
			return &Problem{Line: w.line(), What: fmt.Sprintf("%s has a key %q, which is unknown to this version%s", whose, key, Meant(key, names(t)))}
		}
		if line, twice := first[name]; twice {
			return &Problem{Line: w.line(), What: fmt.Sprintf("%s has the key %q twice, first in line %d: keep one", whose, name, line)}
		}
		first[name] = w.line()
		w.lines[prefix+name] = w.line()
		if err := w.value(of, prefix+name); err != nil {
			return err
		}
	}
	_, err := w.d.Token()
	return err
}

// names returns the JSON keys of a struct.
func names(t reflect.Type) (out []string) {
	for field := range t.Fields() {
		if name, _, _ := strings.Cut(field.Tag.Get("json"), ","); name != "" && name != "-" {
			out = append(out, name)
		}
	}
	return out
}

// field returns a key's correct spelling and the type of its value.
func (w *walker) field(t reflect.Type, key string) (string, reflect.Type) {
	same := func(name string) bool { return name == key }
	if !w.o.ExactCase && !slices.Contains(names(t), key) {
		same = func(name string) bool { return strings.EqualFold(name, key) }
	}
	for field := range t.Fields() {
		if name, _, _ := strings.Cut(field.Tag.Get("json"), ","); name != "" && name != "-" && same(name) {
			return name, field.Type
		}
	}
	return "", nil
}

// leaf checks that a value fits its type.
func (w *walker) leaf(t reflect.Type, place string, raw json.RawMessage) error {
	bad := func(format string, args ...any) error {
		return &Problem{Line: w.line(), Field: place, What: fmt.Sprintf(format, args...)}
	}
	if string(raw) == "null" {
		if w.o.NoNull {
			return bad("is null; leave it out")
		}
		return nil
	}
	var text string
	// "C:\new" is valid JSON, but \n is a line ending.
	if !w.o.MoreKeys && json.Unmarshal(raw, &text) == nil && !strings.Contains(text, "/") && strings.ContainsFunc(text, unicode.IsControl) {
		return bad(`is %.80s, which has a control character: a \ in a path is written \\, or as /`, raw)
	}
	if json.Unmarshal(raw, reflect.New(t).Interface()) == nil {
		return nil
	}
	if wants, ok := reflect.New(t).Interface().(wanter); ok {
		return bad("is %.80s, want %s", raw, wants.Wants())
	}
	return bad("is %.80s, want %s", raw, wants(t, raw))
}

// wants returns a hint for an error message, which says what to write for a value of the given type. The hint may show
// the given value in the form that was probably meant.
func wants(t reflect.Type, raw json.RawMessage) string {
	example := func(value string) string {
		if len(value) > 80 || !json.Valid([]byte(value)) || json.Unmarshal([]byte(value), reflect.New(t).Interface()) != nil {
			return ""
		}
		return ", such as " + value
	}
	switch k := t.Kind(); {
	case k == reflect.String:
		return "text in quotes" + example(strconv.Quote(string(raw)))
	case k == reflect.Bool:
		return "true or false, without quotes"
	case k == reflect.Int || k == reflect.Int64:
		return "a whole number, without quotes, point or exponent" + example(strings.Trim(string(raw), `" `))
	case reflect.Int <= k && k <= reflect.Uint64:
		return "a whole number that is not negative, without quotes, point or exponent" + example(strings.Trim(string(raw), `" `))
	case k == reflect.Slice && t.Elem().Kind() == reflect.String:
		return "a list of texts" + example("["+string(raw)+"]")
	case k == reflect.Slice:
		return "a list, in [ and ]"
	}
	return "an object, in { and }"
}
