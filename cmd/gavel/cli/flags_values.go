package cli

import (
	"errors"

	"gavel/internal/base/userinput"
)

// ParseBytes parses a size such as "512MiB", "4G" or "1.5GB". Units with an i, and units of one letter, are powers of
// 1024.
func ParseBytes(text string) (int64, error) { return userinput.Bytes(text, 1) }

// tests is the value of the flag --tests. It is true for "once", which runs tests without validators, and false for
// "verify".
type tests bool

// Tests returns the flag --tests, which sets *once.
func Tests(once *bool) *tests { return (*tests)(once) }

// String, Set and Type implement pflag's Value.
func (t *tests) String() string {
	if *t {
		return "once"
	}
	return "verify"
}

// Set accepts the values "once" and "verify".
func (t *tests) Set(text string) error {
	if text != "once" && text != "verify" {
		return errors.New("want once or verify")
	}
	*t = text == "once"
	return nil
}

// Type returns the placeholder for the flag's value in the help text.
func (t *tests) Type() string { return "HOW" }
