package machineload

import (
	"errors"
	"testing"
)

func TestReadsThisMachine(t *testing.T) {
	if n, err := (Machine{}).FreeBytes(); n <= 0 || err != nil {
		t.Errorf("free: %d, %v", n, err)
	}
	if d, err := (Machine{}).Idle(); d <= 0 && !errors.Is(err, ErrShared) {
		t.Errorf("idle: %v, %v", d, err)
	}
}
