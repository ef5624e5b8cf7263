package compression

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/klauspost/compress/zstd"

	"gavel/internal/testkit/longtest"
)

func noise(n int) []byte {
	b := make([]byte, n)
	_, _ = rand.NewChaCha8([32]byte{byte(n)}).Read(b)
	return b
}

func unpack(t testing.TB, packed io.Reader) []byte {
	t.Helper()
	r, err := Unpack(packed)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	got, err := io.ReadAll(r)
	if err != nil {
		t.Fatal(err)
	}
	return got
}

// Whatever is packed comes out again, also of another program's decoder.
func TestPackAndUnpack(t *testing.T) {
	longtest.Slow(t)
	text := []byte(strings.Repeat("int main(void) { return 0; }\n", 50_000))
	for name, c := range map[string]struct {
		content []byte
		maximum int // bytes of the packed form
	}{
		"nothing": {nil, 20}, "a byte": {[]byte{0}, 20}, "a chunk": {noise(chunkBytes), chunkBytes + 20}, "noise": {noise(5*chunkBytes + 7), 5*chunkBytes + 200},
		"a hole": {make([]byte, 16<<20), 10_000}, "ones": {bytes.Repeat([]byte{1}, chunkBytes+1), 100}, "a text": {text, len(text)},
		"both": {append(append(noise(1000), make([]byte, 40*chunkBytes)...), noise(1000)...), 10_000},
	} {
		packed, err := io.ReadAll(Pack(iotest.HalfReader(bytes.NewReader(c.content))))
		if err != nil || len(packed) > c.maximum || len(packed) == 0 {
			t.Errorf("%s: %d bytes, %v; want at most %d", name, len(packed), err, c.maximum)
		}
		if got := unpack(t, bytes.NewReader(packed)); !bytes.Equal(got, c.content) {
			t.Errorf("%s: %d bytes come out, want %d", name, len(got), len(c.content))
		}
		d, err := zstd.NewReader(nil)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := d.DecodeAll(packed, nil); err != nil || !bytes.Equal(got, c.content) {
			t.Errorf("%s: all at once %d bytes, %v", name, len(got), err)
		}
		d.Close()
	}
}

// A slow way makes compression worth its time, and a quick one does not.
func TestCompressionHasToPay(t *testing.T) {
	text := bytes.Repeat([]byte(strings.Repeat("int main(void) { return 0; }\n", 10_000)[:chunkBytes]), 8)
	slow := Pack(bytes.NewReader(text))
	var sent int
	for buffer := make([]byte, chunkBytes); ; {
		n, err := slow.Read(buffer)
		sent += n
		if err == io.EOF {
			break
		}
		time.Sleep(20 * time.Millisecond)
	}
	if sent > len(text)/2 {
		t.Errorf("a slow way has %d bytes for %d", sent, len(text))
	}
	p := &packer{in: 100, out: 50, packing: time.Second, sent: 100, sending: time.Second}
	if p.compressionPays() {
		t.Error("half a second is saved by a second's work")
	}
	for range probeEvery {
		p.compressionPays()
	}
	if !p.compressionPays() {
		t.Error("it is never tried again")
	}
}

func TestErrorsPassThrough(t *testing.T) {
	broken := errors.New("the disk is broken")
	if _, err := io.ReadAll(Pack(io.MultiReader(bytes.NewReader(noise(100)), iotest.ErrReader(broken)))); !errors.Is(err, broken) {
		t.Errorf("packing: %v", err)
	}
	packed, err := io.ReadAll(Pack(bytes.NewReader(noise(100))))
	if err != nil {
		t.Fatal(err)
	}
	r, err := Unpack(bytes.NewReader(packed[:50]))
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	if _, err := io.ReadAll(r); err == nil {
		t.Error("half a frame is taken for the whole")
	}
}

// A frame may ask for a window of gigabytes: it is refused before they are taken.
func TestHugeWindowsAreRefused(t *testing.T) {
	r, err := Unpack(bytes.NewReader([]byte{0x28, 0xb5, 0x2f, 0xfd, 0, 0xa0, 1, 0, 0})) // 2³⁰ bytes
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	if _, err := io.ReadAll(r); err == nil {
		t.Error("it is taken")
	}
}

func FuzzUnpack(f *testing.F) {
	packed, err := io.ReadAll(Pack(strings.NewReader("hello")))
	if err != nil {
		f.Fatal(err)
	}
	f.Add(packed)
	f.Fuzz(func(t *testing.T, packed []byte) {
		r, err := Unpack(bytes.NewReader(packed))
		if err != nil {
			return
		}
		defer r.Close()
		got, err := io.ReadAll(io.LimitReader(r, 1<<20))
		if err != nil || len(got) == 1<<20 {
			return
		}
		again, err := io.ReadAll(Pack(bytes.NewReader(got)))
		if err != nil || !bytes.Equal(unpack(t, bytes.NewReader(again)), got) {
			t.Errorf("%d bytes do not survive: %v", len(got), err)
		}
	})
}
