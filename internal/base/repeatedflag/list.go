package repeatedflag

import "strings"

// List is the value of a flag that collects all its texts.
type List []string

// Repeatable tells Once that the flag takes several values.
func (*List) Repeatable() {}

// Type implements pflag.Value.
func (*List) Type() string { return "stringArray" }

func (l *List) String() string { return strings.Join(*l, " ") }

// Set implements flag.Value.
func (l *List) Set(text string) error {
	*l = append(*l, text)
	return nil
}
