package smallfile

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
)

func TestFilesComeBackAsTheyWere(t *testing.T) {
	path := filepath.Join(t.TempDir(), "f")
	closed := errors.New("finish")
	if err := Create(path, 0o600, []byte("content"), func(int) error { return closed }); !errors.Is(err, closed) {
		t.Errorf("finish failed, and Create returned %v", err)
	}
	if err := Create(path, 0o600, nil, nil); !errors.Is(err, fs.ErrExist) {
		t.Errorf("created twice: %v", err)
	}
	var size int64
	see := func(about *unix.Stat_t) error { size = about.Size; return nil }
	b := make([]byte, 7)
	if err := Read(path, b, see); err != nil || string(b) != "content" || size != 7 {
		t.Errorf("%q of %d bytes, %v", b, size, err)
	}
	if err := Read(path, make([]byte, 8), see); !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("more than there is: %v", err)
	}
	if err := Read(path, b, func(*unix.Stat_t) error { return closed }); !errors.Is(err, closed) {
		t.Errorf("refused, and Read returned %v", err)
	}
	if err := os.Remove(path); err != nil {
		t.Fatal(err)
	}
	if err := Read(path, b, see); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a file that is gone: %v", err)
	}
}
