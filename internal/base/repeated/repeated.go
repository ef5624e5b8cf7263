// Package repeated lets a flag that was released with one path take several.
package repeated

import (
	"errors"
	"strings"
)

// Flag keeps the first path in the field that the release had, and the others in More.
type Flag struct {
	First *string
	More  *[]string
}

// Type implements pflag.Value. It is the type under which the flag was released.
func (Flag) Type() string { return "string" }

func (f Flag) String() string {
	if f.First == nil { // package flag asks the zero value
		return ""
	}
	return strings.Join(append([]string{*f.First}, *f.More...), ", ")
}

// Set implements flag.Value. An empty path is probably a variable that is not set, and would demand nothing.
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
