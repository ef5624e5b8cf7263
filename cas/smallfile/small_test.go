package smallfile

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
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
	if b, err := os.ReadFile(path); err != nil || string(b) != "content" {
		t.Errorf("%q, %v", b, err)
	}
}
