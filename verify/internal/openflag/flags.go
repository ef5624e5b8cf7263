//go:build !js

// Package openflag names the flags of os.OpenFile that package syscall lacks in a browser. It opens
// nothing itself. In a browser, which has neither pipes nor terminals, each flag is zero.
package openflag

import "syscall"

// The flags.
const (
	NonBlocking = syscall.O_NONBLOCK // do not wait for the writer of a pipe
	NoTerminal  = syscall.O_NOCTTY   // do not make the file the controlling terminal
)
