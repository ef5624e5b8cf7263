//go:build linux

package cluster

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"

	"gavel/cmd/gavel/cli"
	"gavel/internal/node/backup"
)

func readAll(from io.Reader) (*backup.Head, error) {
	return backup.Read(from, func(backup.File, io.Reader) error { return nil })
}

// Standard output cannot be taken back, so its content must show that a backup has failed.
func TestOnlyASuccessfulRelayPassesTheCheck(t *testing.T) {
	var sent bytes.Buffer
	w, err := backup.NewWriter(&sent)
	if err := errors.Join(err, w.Put(backup.State, []byte("content")), w.End(&backup.Head{})); err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		sent  []byte
		own   map[string]string
		whole bool
	}{
		"whole":       {sent: sent.Bytes(), whole: true},
		"cut off":     {sent: sent.Bytes()[:sent.Len()/2]},
		"changed":     {sent: bytes.Replace(sent.Bytes(), []byte("content"), []byte("CONTENT"), 1)},
		"missing key": {sent: sent.Bytes(), own: map[string]string{"keys/admin": filepath.Join(t.TempDir(), "gone")}},
	} {
		var out bytes.Buffer
		_, relayed := relay(bytes.NewReader(c.sent), &out, c.own)
		_, checked := source{path: standardStream, stdin: &out}.read(t.Context(), readAll)
		if (relayed == nil) != c.whole || (checked == nil) != c.whole {
			t.Errorf("%s: the backup ends with %v, and its check with %v", name, relayed, checked)
		}
	}
}

func TestAnInterruptEndsTheWaitForStandardInput(t *testing.T) {
	silent, w := io.Pipe()
	defer w.Close()
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	in := source{path: standardStream, stdin: silent}
	if _, err := in.read(ctx, readAll); !errors.Is(err, context.Canceled) {
		t.Errorf("the read ends with %v", err)
	}
}

func TestARedirectedBackupIsPrivateBeforeItIsWritten(t *testing.T) {
	f, err := os.Create(filepath.Join(t.TempDir(), "monday.tar"))
	if err := errors.Join(err, f.Chmod(0o644)); err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	var info os.FileInfo
	err = writeStandardOutput(&cli.Terminal{Out: f, Err: io.Discard}, func(io.Writer) (err error) {
		info, err = f.Stat()
		return err
	})
	if err != nil || info.Mode() != 0o600 {
		t.Errorf("the file is %v: %v", info, err)
	}
}

func TestNoBackupIsWrittenToAFileThatStaysReadable(t *testing.T) {
	f, err := os.Open("/proc/self/status") // a regular file whose mode not even root can change
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	err = writeStandardOutput(&cli.Terminal{Out: f, Err: io.Discard}, func(io.Writer) error {
		t.Error("the backup was written")
		return nil
	})
	if !errors.Is(err, os.ErrPermission) {
		t.Errorf("the backup ends with %v", err)
	}
}
