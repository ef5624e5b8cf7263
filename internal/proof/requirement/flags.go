package requirement

import (
	"errors"
	"strconv"
)

// These are the help texts of the flags --strict and --validators.
const (
	StrictUsage     = "demand a farm that you have named, and complete evidence; --strict=false passes any genuine file"
	ValidatorsUsage = "demand that `N` machines besides the builder vouch for each step; 0 accepts one machine"
)

// StrictFlag is the value of the flag --strict, for the packages flag and pflag. It sets Bar.Lax or a field like it.
type StrictFlag struct{ Lax *bool }

func (StrictFlag) Type() string     { return "bool" }
func (StrictFlag) IsBoolFlag() bool { return true }
func (f StrictFlag) String() string { return strconv.FormatBool(f.Lax != nil && !*f.Lax) }

func (f StrictFlag) Set(text string) error {
	strict, err := strconv.ParseBool(text)
	if err != nil {
		return errors.New("want true or false")
	}
	*f.Lax = !strict
	return nil
}

// ValidatorsFlag is the value of the flag --validators. It sets Bar.Validators or a field like it.
type ValidatorsFlag struct{ Validators *int }

func (ValidatorsFlag) Type() string { return "uint16" }

func (f ValidatorsFlag) String() string {
	if f.Validators == nil { // package flag asks the zero value
		return "0"
	}
	return strconv.Itoa(Bar{Validators: *f.Validators}.Demanded())
}

func (f ValidatorsFlag) Set(text string) error {
	n, err := strconv.ParseUint(text, 10, 16)
	if err != nil {
		return errors.New("want a whole number from 0 to 65535, such as 2")
	}
	*f.Validators = Typed(int(n))
	return nil
}
