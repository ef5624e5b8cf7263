// Package creditamount reads and writes credits in configuration files. It is apart from the package worker, so that a command
// can name an amount without importing the whole worker.
package creditamount

import (
	"bytes"
	"encoding/json"
	"fmt"

	"gavel/raftfsm/escrow"
)

// Amount is an amount of credits, written as a decimal string such as "1.25". A
// JSON number in plain digits is accepted too.
type Amount escrow.Credits

// MarshalText writes the amount as decimal credits.
func (a Amount) MarshalText() ([]byte, error) { return []byte(escrow.Credits(a).String()), nil }

// UnmarshalText reads decimal credits.
func (a *Amount) UnmarshalText(text []byte) error {
	c, err := escrow.Parse(string(bytes.TrimSpace(text)))
	if err != nil {
		return err
	}
	*a = Amount(c)
	return nil
}

// UnmarshalJSON reads decimal credits, with quotes or without. A number is parsed as text, never as
// a float.
func (a *Amount) UnmarshalJSON(raw []byte) error {
	if string(raw) == "null" {
		return nil
	}
	text := string(raw)
	if raw[0] == '"' {
		if err := json.Unmarshal(raw, &text); err != nil {
			return err
		}
	}
	return a.UnmarshalText([]byte(text))
}

// Wants describes the accepted format, for error messages.
func (*Amount) Wants() string {
	return fmt.Sprintf(`an amount of credits in plain digits, with a point and at most six decimals, such as "1.25", up to %s`, escrow.MaxCredits)
}
