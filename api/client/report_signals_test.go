//go:build linux

package client

import (
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
)

func TestSignalsAreThoseOfLinux(t *testing.T) {
	for n := range syscall.Signal(66) {
		if s := linuxSignals[uint32(n)]; s.name != unix.SignalName(n) || s.name != "" && s.means != n.String() {
			t.Errorf("signal %d is %s (%v), and the table has %v", n, unix.SignalName(n), n, s)
		}
	}
}
