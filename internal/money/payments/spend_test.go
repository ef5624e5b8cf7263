package payments

import (
	"context"
	"strings"
	"syscall"
	"testing"
)

// Every failure to lock was once blamed on another command, also on a file system without locks.
func TestOnlyAHeldLockIsBlamedOnAnotherCommand(t *testing.T) {
	s := Spender{Dir: t.TempDir()}
	unlock, _, err := s.lock(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer unlock()
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	if _, _, err := s.lock(ended); err == nil || !strings.Contains(err.Error(), "Try again when that command has ended") {
		t.Errorf("a held lock gives %v", err)
	}
	if got, want := lockFailure("lock", syscall.ENOLCK).Error(), "locking lock: "+syscall.ENOLCK.Error(); got != want {
		t.Errorf("a lock that cannot be taken gives %q, want %q", got, want)
	}
}
