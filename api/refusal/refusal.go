// Package refusal defines the errors that a farm's client returns when it does not carry out a call. There are three causes:
// the request is malformed, the request is well-formed but impossible, or the farm does not answer. An error of this package
// means that nothing was changed. Other packages decide which requests to refuse.
package refusal

import (
	"fmt"

	"gavel/api"
)

// Error is the error of a call that was not carried out; nothing was changed.
type Error struct {
	Err error
	// Malformed says that the caller must write the request differently, for example with other flags.
	Malformed bool

	tail string // text that the Error method appends to the text of Err
}

// Error returns the text of the wrapped error. If Unsubmitted made r, the text ends with "Nothing was submitted".
func (r *Error) Error() string { return r.Err.Error() + r.tail }

// Unwrap returns the wrapped error.
func (r *Error) Unwrap() error { return r.Err }

// Malformed returns the error for a request that the caller must write differently.
func Malformed(format string, args ...any) error {
	return &Error{Err: fmt.Errorf(format, args...), Malformed: true}
}

// Because returns the error for a request that is well-formed but cannot be carried out.
func Because(err error) error { return &Error{Err: err} }

// Unsubmitted is like [Because], for a build that was refused. It adds "Nothing was submitted" to the error's text,
// but not to the wrapped error in the field Err.
func Unsubmitted(reason error) error { return &Error{Err: reason, tail: ". Nothing was submitted"} }

// OptionError says which option of a build request caused an error. Its text is that of the wrapped error.
type OptionError struct {
	Option string // the name of the flag of gavel submit, such as max-price
	Value  string // the refused value as the user wrote it, or "" if that is not known
	Err    error
}

// Error returns the text of the wrapped error.
func (e *OptionError) Error() string { return e.Err.Error() }

// Unwrap returns the wrapped error.
func (e *OptionError) Unwrap() error { return e.Err }

// OfOption wraps err in an OptionError that names the option at fault. It returns err itself if err is nil or option is "".
func OfOption(option string, err error) error {
	if err == nil || option == "" {
		return err
	}
	return &OptionError{Option: option, Err: err}
}

// absent wraps an error so that it matches api.ErrNoCluster but keeps its own text.
type absent struct{ error }

func (absent) Is(target error) bool { return target == api.ErrNoCluster }

func (a absent) Unwrap() error { return a.error }

// NoFarm wraps err so that it matches api.ErrNoCluster (the farm does not answer). The error's text stays the same.
func NoFarm(err error) error { return absent{err} }
