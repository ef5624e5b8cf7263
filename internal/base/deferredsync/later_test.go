package deferredsync

import (
	"io"
	"testing"
)

func TestEveryWaitRunsOnce(t *testing.T) {
	runs := 0
	wait := func() error { runs++; return io.EOF }
	if err := Do(t.Context(), wait); err != io.EOF || runs != 1 {
		t.Fatalf("without Collect: %d runs, %v", runs, err)
	}
	ctx, finish := Collect(t.Context())
	for range 2 {
		if err := Do(ctx, wait); err != nil || runs != 1 {
			t.Fatalf("before finish: %d runs, %v", runs, err)
		}
	}
	if err := finish(); err != io.EOF || runs != 3 {
		t.Fatalf("finish: %d runs, %v", runs, err)
	}
	if err := Do(ctx, wait); err != io.EOF || runs != 4 {
		t.Fatalf("after finish: %d runs, %v", runs, err)
	}
}
