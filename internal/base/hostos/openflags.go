//go:build !js

package hostos

import "syscall"

// These are flags for os.OpenFile. Package syscall lacks them when it is built for a browser.
const (
	NonBlocking = syscall.O_NONBLOCK // do not wait for the writer of a pipe
	NoTerminal  = syscall.O_NOCTTY   // do not make the file the controlling terminal
)
