//go:build !js

// Package openflag defines the flags for os.OpenFile that package syscall lacks when it is built for a browser. In a
// browser each flag is zero, because a browser has neither pipes nor terminals. The package opens nothing itself.
package openflag

import "syscall"

// These are flags for os.OpenFile.
const (
	NonBlocking = syscall.O_NONBLOCK // do not wait for the writer of a pipe
	NoTerminal  = syscall.O_NOCTTY   // do not make the file the controlling terminal
)
