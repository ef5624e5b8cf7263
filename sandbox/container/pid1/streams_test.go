package pid1

import (
	"bytes"
	"io"
	"slices"
	"testing"
)

// Frames give the same streams however the bytes are cut, and any bytes are safe to read.
func FuzzFrames(f *testing.F) {
	f.Add([]byte("out"), []byte("err"), uint8(0))
	f.Add([]byte{}, []byte{2, 0, 1, 1}, uint8(4))
	f.Fuzz(func(t *testing.T, out, errs []byte, step uint8) {
		_, _ = (&Frames{To: [2]io.Writer{io.Discard, io.Discard}}).Write(errs)
		var sent []byte
		for i, stream := range [][]byte{out, errs} {
			for part := range slices.Chunk(stream, 300) {
				sent = append(append(sent, byte(i), byte(len(part)>>8), byte(len(part))), part...)
			}
		}
		var gotOut, gotErrs bytes.Buffer
		frames := &Frames{To: [2]io.Writer{&gotOut, &gotErrs}}
		for part := range slices.Chunk(sent, int(step)+1) {
			if n, err := frames.Write(part); n != len(part) || err != nil {
				t.Fatal(n, err)
			}
		}
		if !bytes.Equal(gotOut.Bytes(), out) || !bytes.Equal(gotErrs.Bytes(), errs) {
			t.Errorf("got %q and %q", &gotOut, &gotErrs)
		}
	})
}
