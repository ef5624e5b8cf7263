package cli

import (
	"io"
	"sync/atomic"
)

// Output is a command's standard output. It remembers the first failed write, so that the command fails even if the
// code that wrote has ignored the error.
type Output struct {
	to     io.Writer
	failed atomic.Pointer[error]
	used   atomic.Bool
}

// NewOutput returns an Output that writes to w.
func NewOutput(w io.Writer) *Output { return &Output{to: w} }

// Write implements io.Writer. It writes nothing after a failure, so the text may end early but has no gap.
func (o *Output) Write(p []byte) (int, error) {
	if err := o.Err(); err != nil {
		return 0, err
	}
	o.used.Store(true)
	n, err := o.to.Write(p)
	if err != nil {
		o.failed.CompareAndSwap(nil, &err)
	}
	return n, err
}

// Used reports whether the command has written anything.
func (o *Output) Used() bool { return o.used.Load() }

// Err returns the error of the first failed write, or nil.
func (o *Output) Err() error {
	if err := o.failed.Load(); err != nil {
		return *err
	}
	return nil
}

// Underlying returns the writer behind w if w is an Output, and otherwise w. It is for code that needs the file itself,
// such as for a child process. That code must check its own writes.
func Underlying(w io.Writer) io.Writer {
	if o, ok := w.(*Output); ok {
		return o.to
	}
	return w
}
