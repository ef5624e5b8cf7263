package main

import (
	"bytes"
	"testing"
)

const (
	before = header + "\x0a\x02ab"
	// Go's linker does not sort segments by address.
	split  = before + "\x0b\x0e\x02" + "\x00\x41\x04\x0b\x02yz" + "\x00\x41\x01\x0b\x01x" + "\x00\x01c"
	joined = before + "\x0b\x0c\x01" + "\x00\x41\x00\x0b\x06\x00x\x00\x00yz" + "\x00\x01c"
)

func TestSegmentsAreJoined(t *testing.T) {
	if got, err := join([]byte(split)); err != nil || string(got) != joined {
		t.Errorf("got %q, %v; want %q", got, err, joined)
	}
	for _, bad := range []string{"", "text", split[:len(split)-5], before + "\x0b\x03\x01\x01\x00"} {
		if _, err := join([]byte(bad)); err == nil {
			t.Errorf("%q was accepted", bad)
		}
	}
}

func FuzzJoin(f *testing.F) {
	f.Add([]byte(split))
	f.Fuzz(func(t *testing.T, module []byte) {
		once, err := join(module)
		if err != nil {
			return
		}
		if twice, err := join(once); err != nil || !bytes.Equal(once, twice) {
			t.Errorf("a second run changes the module: %v", err)
		}
	})
}
