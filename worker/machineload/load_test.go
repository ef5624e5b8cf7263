package machineload

import (
	"testing"
	"time"
)

func TestReadsTheKernelsWords(t *testing.T) {
	if n, err := freeBytes([]byte("MemTotal:       24689092 kB\nMemFree:        19302812 kB\nMemAvailable:   23123456 kB\n")); n != 23123456<<10 || err != nil {
		t.Errorf("free: %d, %v", n, err)
	}
	if d, err := idle([]byte("cpu  100 2 30 4000 50 6 7 8 0 0\ncpu0 1 1 1 1 1 1 1 1 0 0\n")); d != 40500*time.Millisecond || err != nil {
		t.Errorf("idle: %v, %v", d, err)
	}
	for _, bad := range []string{"", "cpu", "cpu0 1 2 3 4 5 6", "cpu 1 2 3 x 5 6"} {
		if _, err := idle([]byte(bad)); err == nil {
			t.Errorf("%q is read as idle time", bad)
		}
		if _, err := freeBytes([]byte(bad)); err == nil {
			t.Errorf("%q is read as free memory", bad)
		}
	}
}
