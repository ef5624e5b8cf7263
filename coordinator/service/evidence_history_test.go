package service

import (
	"bytes"
	"errors"
	"io/fs"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// everyFile is a log with the same content at every path.
type everyFile struct {
	Evidence
	content []byte
}

func (e everyFile) ReadFile(string, int64) ([]byte, error) { return e.content, nil }

func TestAccountsReadWhatIsPublishedAndNothingElse(t *testing.T) {
	f, ctx := newFarm(t), t.Context()
	content := bytes.Repeat([]byte{7}, logFilePartBytes+1)
	f.server.Evidence = everyFile{content: content}
	if got, err := f.stranger.Published(ctx, "epoch/1", int64(len(content))); err != nil || !bytes.Equal(got, content) {
		t.Errorf("%d of %d bytes were read: %v", len(got), len(content), err)
	}
	for _, path := range []string{"held/1", "sealed", "../evidence.db", ""} {
		if _, err := f.stranger.Published(ctx, path, 1); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("reading %q: %v", path, err)
		}
	}
	if _, err := f.dial("nobody").Published(ctx, "epoch/1", 1); status.Code(err) != codes.PermissionDenied {
		t.Errorf("a key without an account: %v", err)
	}
}
