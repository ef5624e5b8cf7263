package repeatedflag

import (
	"flag"
	"fmt"
)

// Once returns a value that refuses a second, different text. Otherwise the last one would win in silence, and an
// argument that a script appends could undo a demand. Once returns a value that takes several texts unchanged: such a
// value has the method Repeatable.
func Once(v flag.Value) flag.Value {
	if _, ok := v.(interface{ Repeatable() }); ok {
		return v
	}
	return &once{Value: v}
}

type once struct {
	flag.Value
	set bool
}

// Repeatable keeps Once from wrapping a value twice.
func (*once) Repeatable() {}

func (o *once) Set(text string) error {
	first := o.String()
	if err := o.Value.Set(text); err != nil {
		return err
	}
	if o.set && o.String() != first {
		return fmt.Errorf("the flag takes one value, and already has %q", first)
	}
	o.set = true
	return nil
}

func (o *once) String() string {
	if o.Value == nil { // package flag asks the zero value
		return ""
	}
	return o.Value.String()
}

func (o *once) IsBoolFlag() bool {
	b, ok := o.Value.(interface{ IsBoolFlag() bool })
	return ok && b.IsBoolFlag()
}
