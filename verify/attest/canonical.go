package attest

import (
	"bytes"
	"encoding/json"
	"fmt"

	"github.com/cyberphone/json-canonicalization/go/src/webpki.org/jsoncanonicalizer"
)

// The function canonical returns v in RFC 8785 JSON. It avoids package jsoncanonicalizer where possible,
// because that package is ten times slower and an audit encodes every statement of a log. This package's
// structs declare their fields in alphabetical order, so encoding/json already writes the canonical form,
// with two exceptions: encoding/json escapes U+2028 and U+2029, and sorts map keys as UTF-8 where RFC 8785
// uses UTF-16. The argument plain says that all map keys are ASCII, so that both orders are the same (see
// isPlain).
func canonical(v any, plain bool) ([]byte, error) {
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
	raw, err := jsoncanonicalizer.Transform(raw)
	if err != nil {
		return nil, fmt.Errorf("encoding canonical JSON: %w", err)
	}
	return raw, nil
}

// isPlain reports whether all keys are ASCII. ASCII keys have the same order in UTF-8 and UTF-16.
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
