//go:build unix

package console

import "syscall"

// apart keeps Ctrl-C from ending the browser.
func apart() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setsid: true} }
