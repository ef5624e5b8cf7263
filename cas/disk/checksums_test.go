package disk

import (
	"bytes"
	"errors"
	"io"
	"slices"
	"testing"
	"testing/iotest"

	"gavel/cas"
)

// Damage is found by SHA-256 until the blob was read whole once, and by its checksum from then on.
func TestChecksumsFindWhatSHA256Does(t *testing.T) {
	right := randomBytes(1, 1000)
	d, flipped := cas.Of(right), slices.Clone(right)
	flipped[0] ^= 1
	broken := errors.New("broken disk")
	c := newChecksums()
	for _, known := range []bool{false, true} {
		for _, wrong := range []struct {
			from io.Reader
			err  error
		}{
			{bytes.NewReader(flipped), cas.ErrDigestMismatch},
			{iotest.DataErrReader(bytes.NewReader(right[:999])), cas.ErrDigestMismatch},
			{io.MultiReader(bytes.NewReader(right[:10]), iotest.ErrReader(broken)), broken},
		} {
			if got, err := io.ReadAll(c.verify(d, wrong.from)); !errors.Is(err, wrong.err) || len(got) == len(right) {
				t.Errorf("known %v: read %d bytes, %v; want %v", known, len(got), err, wrong.err)
			}
		}
		if noted := c.Contains(d); noted != known {
			t.Errorf("known %v: a checksum is noted: %v", known, noted)
		}
		if err := iotest.TestReader(c.verify(d, bytes.NewReader(right)), right); err != nil {
			t.Errorf("known %v: %v", known, err)
		}
	}
}
