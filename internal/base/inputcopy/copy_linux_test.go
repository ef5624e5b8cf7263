package inputcopy

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

// watcher is a context that asks a function for its error.
type watcher struct {
	context.Context
	err func() error
}

func (w watcher) Err() error { return w.err() }

// A large file was copied in one step, during which nobody could fork or cancel.
func TestLargeFilesAreCopiedInPieces(t *testing.T) {
	for _, c := range []struct {
		size   int
		cancel bool
	}{{pieceBytes, false}, {2*pieceBytes + 1, false}, {2*pieceBytes + 1, true}} {
		from, to, content := t.TempDir(), t.TempDir(), make([]byte, c.size)
		rand.Read(content)
		copied := filepath.Join(to, "f")
		if err := errors.Join(os.WriteFile(filepath.Join(from, "f"), content, 0o444), os.WriteFile(copied, nil, 0o444)); err != nil {
			t.Fatal(err)
		}
		dir, err := os.Open(to)
		if err != nil {
			t.Fatal(err)
		}
		defer dir.Close()
		ctx := watcher{t.Context(), func() error {
			if !syscall.ForkLock.TryLock() {
				t.Fatal("nobody can fork between two pieces")
			}
			syscall.ForkLock.Unlock()
			if info, err := os.Stat(copied); c.cancel && err == nil && info.Size() > 0 {
				return context.Canceled
			}
			return nil
		}}
		var want error
		if c.cancel {
			content, want = content[:pieceBytes], context.Canceled
		}
		if err := Fill(ctx, from, dir, nil); !errors.Is(err, want) {
			t.Errorf("%+v: %v", c, err)
		}
		if got, err := os.ReadFile(copied); err != nil || !bytes.Equal(got, content) {
			t.Errorf("%+v: the copy has %d bytes, %v", c, len(got), err)
		}
	}
}
