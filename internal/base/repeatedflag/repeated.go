// Package repeatedflag decides what a flag does if it is given twice: it collects paths, or it refuses another value.
package repeatedflag

import (
	"errors"
	"strings"
)

// Flag is the value of a repeatable path flag. It stores the first path in First, and all further paths in More.
type Flag struct {
	First *string
	More  *[]string
}

// Repeatable tells Once that the flag takes several values.
func (Flag) Repeatable() {}

// Type implements pflag.Value.
func (Flag) Type() string { return "string" }

func (f Flag) String() string {
	if f.First == nil { // package flag asks the zero value
		return ""
	}
	return strings.Join(append([]string{*f.First}, *f.More...), ", ")
}

// Set implements flag.Value. It rejects an empty path, which probably comes from an unset shell variable and would
// silently disable the flag.
func (f Flag) Set(path string) error {
	switch {
	case path == "":
		return errors.New("it has an empty value: give it one, or leave the flag out")
	case *f.First == "":
		*f.First = path
	default:
		*f.More = append(*f.More, path)
	}
	return nil
}
