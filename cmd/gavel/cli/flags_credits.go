package cli

import (
	"fmt"
	"strconv"

	"gavel/internal/project/buildoptions"
	"gavel/raftfsm/escrow"
)

// Credits is a flag value that holds a non-negative decimal amount of credits.
type Credits struct {
	Value escrow.Credits
	Given bool
}

// String, Set and Type implement pflag's Value.
func (c *Credits) String() string { return c.Value.String() }

// Set reads an amount.
func (c *Credits) Set(text string) error {
	v, err := buildoptions.ParseAmount(text)
	if err != nil {
		return err
	}
	c.Value, c.Given = v, true
	return nil
}

// Type returns the placeholder for the flag's value in the help text.
func (c *Credits) Type() string { return "CREDITS" }

// Asked returns the amount, or nil if the flag was not given.
func (c *Credits) Asked() *escrow.Credits {
	if !c.Given {
		return nil
	}
	v := c.Value
	return &v
}

// number is a flag value that holds an integer from low to high.
type number[N ~uint8 | ~uint32] struct {
	to        *N
	low, high N
}

// NumberOf returns a flag value that accepts an integer from low to high, and stores it in *to. The current value of
// *to is the default.
func NumberOf[N ~uint8 | ~uint32](to *N, low, high N) *number[N] {
	return &number[N]{to: to, low: low, high: high}
}

// String, Set and Type implement pflag's Value.
func (n *number[N]) String() string { return strconv.FormatUint(uint64(*n.to), 10) }

// Set reads a number.
func (n *number[N]) Set(text string) error {
	v, err := strconv.ParseUint(text, 10, 64)
	if err != nil || v < uint64(n.low) || v > uint64(n.high) {
		return fmt.Errorf("want a whole number from %d to %d", n.low, n.high)
	}
	*n.to = N(v)
	return nil
}

// Type returns the placeholder for the flag's value in the help text.
func (n *number[N]) Type() string { return "N" }
