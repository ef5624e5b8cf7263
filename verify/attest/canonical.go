package attest

import (
	"bytes"
	"encoding/json"
	"encoding/json/jsontext"
	"fmt"
)

// canonicalJSON returns v as RFC 8785 JSON. The argument plain promises that all map keys are ASCII (see isPlain).
// This package's structs declare their fields in alphabetical order, so encoding/json departs from the RFC in only two ways:
// it escapes U+2028 and U+2029, and it sorts non-ASCII map keys as UTF-8, not UTF-16. If neither can matter, canonicalJSON
// skips the second pass.
func canonicalJSON(v any, plain bool) ([]byte, error) {
	var out bytes.Buffer
	e := json.NewEncoder(&out)
	e.SetEscapeHTML(false)
	if err := e.Encode(v); err != nil {
		return nil, fmt.Errorf("encoding JSON: %w", err)
	}
	raw := bytes.TrimSuffix(out.Bytes(), []byte{'\n'})
	if plain && !bytes.Contains(raw, []byte(`\u202`)) {
		return raw, nil
	}
	return canonicalize(raw)
}

// canonicalize turns JSON into RFC 8785 JSON. It may overwrite raw.
func canonicalize(raw jsontext.Value) ([]byte, error) {
	if err := raw.Canonicalize(); err != nil {
		return nil, fmt.Errorf("encoding canonical JSON: %w", err)
	}
	return raw, nil
}

// isPlain reports whether all variable names are ASCII. ASCII names sort in the same order in UTF-8 and UTF-16.
func isPlain(keys []EnvVar) bool {
	for _, k := range keys {
		for i := range len(k.Name) {
			if k.Name[i] >= 0x80 {
				return false
			}
		}
	}
	return true
}
