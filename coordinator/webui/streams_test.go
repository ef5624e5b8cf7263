package webui

import (
	"fmt"
	"testing"
)

func TestOneReaderLeavesStreamsForOthers(t *testing.T) {
	var s streams
	var leaves []func()
	takeAll := func(reader string) (n int) {
		for leave, ok := s.open(reader); ok; leave, ok = s.open(reader) {
			leaves = append(leaves, leave)
			n++
		}
		return n
	}
	for i, want := range []int{32, 16, 8, 4, 2, 1, 1, 0} {
		if got := takeAll(fmt.Sprint("reader ", i)); got != want {
			t.Errorf("reader %d gets %d streams, want %d", i, got, want)
		}
	}
	for _, leave := range leaves {
		leave()
	}
	if s.all != 0 || len(s.held) != 0 {
		t.Errorf("all have left, and it counts %d streams of %v", s.all, s.held)
	}
}
