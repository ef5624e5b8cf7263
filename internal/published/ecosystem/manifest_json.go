package ecosystem

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"unicode/utf8"
)

// The checks for crates and for npm packages share the files manifest_*.go. These files decode JSON strictly, compare
// decoded manifests, and find the directory of a commit that a package claims to come from.

// maxDepth limits the recursion. Real manifests have fewer than ten levels.
const maxDepth = 64

// maxJSONBytes limits the size of a JSON text, because decoding can take 30 times as much memory. A package.json with
// thousands of exports has less than 1 MiB.
const maxJSONBytes = 4 << 20

// Table is an object of JSON or a table of TOML.
type Table = map[string]any

// Sub returns the table at a path of keys, or nil.
func Sub(t Table, keys ...string) Table {
	for _, key := range keys {
		t, _ = t[key].(Table)
	}
	return t
}

// Text returns a string, or "" for another value.
func Text(value any) string {
	text, _ := value.(string)
	return text
}

// pairs is a JSON object whose key order matters, stored as alternating keys and values.
type pairs []any

// DecodeJSON decodes a JSON object, and refuses duplicate keys.
//
// The argument `ordered` names keys, such as "exports", whose values depend on the order of their own keys. Objects
// below those keys keep that order, so two of them are equal only if their keys come in the same order.
func DecodeJSON(text []byte, ordered ...string) (Table, error) {
	if len(text) > maxJSONBytes {
		return nil, fmt.Errorf("it has more than %d MiB", maxJSONBytes>>20)
	}
	if !utf8.Valid(text) {
		return nil, errors.New("it is not in UTF-8")
	}
	d := decoder{json.NewDecoder(bytes.NewReader(bytes.TrimPrefix(text, []byte("\ufeff")))), ordered}
	d.UseNumber()
	value, err := d.value(0, false)
	if err != nil {
		return nil, err
	}
	object, isObject := value.(Table)
	if _, err := d.Token(); err != io.EOF || !isObject {
		return nil, errors.New("it is not one object")
	}
	return object, nil
}

type decoder struct {
	*json.Decoder
	ordered []string
}

func (d decoder) value(depth int, inOrder bool) (any, error) {
	if depth > maxDepth {
		return nil, fmt.Errorf("it has more than %d levels", maxDepth)
	}
	start, err := d.Token()
	if err != nil || start != json.Delim('{') && start != json.Delim('[') {
		return start, err
	}
	object, list := Table{}, []any{}
	for d.More() {
		var key string
		if start == json.Delim('{') {
			token, err := d.Token()
			if err != nil {
				return nil, err
			}
			key = Text(token)
			if _, has := object[key]; has {
				return nil, fmt.Errorf("the key %q stands twice", key)
			}
			list = append(list, key)
		}
		value, err := d.value(depth+1, inOrder || slices.Contains(d.ordered, key))
		if err != nil {
			return nil, err
		}
		object[key], list = value, append(list, value)
	}
	_, err = d.Token()
	switch {
	case start == json.Delim('['):
		return list, err
	case inOrder:
		return pairs(list), err
	}
	return object, err
}
