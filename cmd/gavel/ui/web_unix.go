//go:build unix

package ui

import "syscall"

// apart returns process attributes that start the browser in its own session, so that Ctrl-C does not end it.
func apart() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setsid: true} }
