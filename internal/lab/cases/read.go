package cases

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"reflect"
	"slices"
	"strings"
	"unicode/utf8"

	"gavel/internal/base/userinput"
)

// maxCaseBytes limits a case. It is enough for a million asks.
const maxCaseBytes = 128 << 20

// Read reads one case, in any form in which people save text files. It returns a *Refusal for
// unknown and repeated fields, amounts that are not whole numbers, and anything after the case.
// Other errors are the reader's.
func Read(r io.Reader) (*Case, error) {
	raw, err := io.ReadAll(io.LimitReader(r, maxCaseBytes+1))
	if err != nil {
		return nil, fmt.Errorf("reading case: %w", err)
	}
	if len(raw) > maxCaseBytes {
		return nil, refuse("out-of-range", "the case is larger than %d bytes", maxCaseBytes)
	}
	if raw, err = userinput.Text(raw); err != nil {
		return nil, refuse("malformed", "%v", err)
	}
	switch {
	case len(bytes.TrimSpace(raw)) == 0:
		return nil, refuse("malformed", "the case is empty: want one JSON object")
	case !utf8.Valid(raw):
		return nil, refuse("malformed", "the case is not text in UTF-8: save it again with that encoding")
	}
	d := json.NewDecoder(bytes.NewReader(raw))
	d.DisallowUnknownFields()
	var c *Case
	if err := d.Decode(&c); err != nil {
		return nil, decodeRefusal(userinput.Syntax(raw, err))
	}
	if c == nil {
		return nil, refuse("malformed", "the case is null: want one JSON object")
	}
	if _, err := d.Token(); err != io.EOF {
		return nil, refuse("malformed", "something follows the case: want one JSON object")
	}
	d = json.NewDecoder(bytes.NewReader(raw))
	d.UseNumber()
	return c, checkKeys(d, reflect.TypeFor[Case](), "the case")
}

// fields are all fields of a case and of its bids.
var fields = slices.Concat(fieldNames(reflect.TypeFor[Case]()), fieldNames(reflect.TypeFor[Bid]()))

func fieldNames(t reflect.Type) (out []string) {
	for field := range t.Fields() {
		name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
		out = append(out, name)
	}
	return out
}

// decodeRefusal turns an error of encoding/json into a sentence without Go types.
func decodeRefusal(err error) error {
	var r *Refusal
	var t *json.UnmarshalTypeError
	switch {
	case errors.As(err, &r):
		return r
	case errors.Is(err, io.ErrUnexpectedEOF):
		return refuse("malformed", "the case ends in the middle: want one JSON object")
	case !errors.As(err, &t):
		text := strings.TrimPrefix(err.Error(), "json: ")
		if field, ok := strings.CutPrefix(text, "unknown field "); ok {
			text += userinput.Meant(strings.Trim(field, `"`), fields)
		}
		if strings.HasPrefix(text, `unknown field "cases"`) {
			text = `unknown field "cases": this is a file of cases, want one of them`
		}
		return refuse("malformed", "%s", text)
	}
	where := t.Field
	if where == "" {
		where = "the case"
	}
	number, isNumber := strings.CutPrefix(t.Value, "number ")
	whole := strings.Trim(number, "-0123456789") == ""
	switch kind := t.Type.Kind(); {
	case isNumber && (kind == reflect.Float64 || whole && integer(kind)):
		return refuse("out-of-range", "%s is %s, which is out of range; amounts are 0 to 2^62 micro-credits", where, number)
	case isNumber && integer(kind):
		return refuse("malformed", "%s is %s: want a whole number in plain digits; amounts are micro-credits", where, number)
	}
	return refuse("malformed", "%s is of type %s: want %s", where, t.Value, jsonKind(t.Type))
}

func integer(k reflect.Kind) bool { return reflect.Int <= k && k <= reflect.Uint64 }

// jsonKind names the kind of JSON value that decodes into type t.
func jsonKind(t reflect.Type) string {
	switch k := t.Kind(); {
	case integer(k):
		return "a whole number"
	case k == reflect.Float64:
		return "a number"
	case k == reflect.String:
		return "a text"
	case k == reflect.Bool:
		return "true or false"
	case k == reflect.Slice:
		return "a list"
	}
	return "an object"
}

// checkKeys reads the next JSON value, and refuses two things that encoding/json accepts: repeated keys, and keys that
// match a field's name only if case is ignored. The text is known to be valid JSON, so the recursion is no deeper than
// Decode allows.
func checkKeys(d *json.Decoder, t reflect.Type, where string) error {
	token, err := d.Token()
	if err != nil {
		return decodeRefusal(err)
	}
	for t != nil && t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	switch token {
	case json.Delim('{'):
		err = exactObject(d, t, where)
	case json.Delim('['):
		var of reflect.Type
		if t != nil && t.Kind() == reflect.Slice {
			of = t.Elem()
		}
		for d.More() && err == nil {
			err = checkKeys(d, of, where)
		}
	default:
		return nil
	}
	if err != nil {
		return err
	}
	if _, err := d.Token(); err != nil { // the closing bracket
		return decodeRefusal(err)
	}
	return nil
}

func exactObject(d *json.Decoder, t reflect.Type, where string) error {
	seen := map[string]struct{}{}
	for d.More() {
		token, err := d.Token()
		if err != nil {
			return decodeRefusal(err)
		}
		key, _ := token.(string)
		if _, ok := seen[key]; ok {
			return refuse("duplicate", "%q is given twice in %s", key, where)
		}
		seen[key] = struct{}{}
		var of reflect.Type
		switch {
		case t != nil && t.Kind() == reflect.Struct:
			if of = fieldType(t, key); of == nil {
				return refuse("malformed", "unknown field %q in %s: fields are case-sensitive", key, where)
			}
		case t != nil && t.Kind() == reflect.Map:
			of = t.Elem()
		}
		if err := checkKeys(d, of, key); err != nil {
			return err
		}
	}
	return nil
}

// fieldType returns the type of the field with this JSON key, or nil.
func fieldType(t reflect.Type, key string) reflect.Type {
	for field := range t.Fields() {
		name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
		if name == key {
			return field.Type
		}
	}
	return nil
}
