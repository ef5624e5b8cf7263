//go:build linux

package gitsource

import (
	"errors"
	"io"
	"strings"
	"syscall"
	"testing"

	"gavel/internal/base/gitcheckout"
	"gavel/internal/testkit/faults"
	"gavel/internal/testkit/files"
)

type fullDisk struct{}

func (fullDisk) Write([]byte) (int, error) { return 0, syscall.ENOSPC }

// A full disk was reported as "the commit is not in this repository".
func TestAFailureOfTheMachineIsNoMissingCommit(t *testing.T) {
	dir := t.TempDir()
	files.Write(t, dir, map[string]string{"large": strings.Repeat("0123456789", 100_000)})
	for _, command := range []string{"init", "add .", "commit -m first", "tag v1"} {
		files.GitIn(t, dir, strings.Fields(command)...)
	}
	commit, blob := files.GitIn(t, dir, "rev-parse", "HEAD"), files.GitIn(t, dir, "rev-parse", "HEAD:large")
	r, err := OpenRepository(t.Context(), dir, commit)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	if _, err := r.Blob(blob, 1<<20, fullDisk{}); !errors.Is(err, syscall.ENOSPC) || errors.Is(err, ErrRepository) {
		t.Errorf("on a full disk: %v", err)
	}
	if _, err := r.Blob(blob, 1<<20, io.Discard); err != nil {
		t.Errorf("after the full disk: %v", err)
	}
	if _, err := r.Blob(strings.Repeat("a", len(blob)), 1<<20, io.Discard); !errors.Is(err, ErrRepository) {
		t.Errorf("an absent object: %v", err)
	}
	faults.WithoutDescriptors(t, func() {
		_, unopened := OpenRepository(t.Context(), dir, commit)
		_, unfound := gitcheckout.FindTag(t.Context(), dir, "v1")
		for _, err := range []error{unopened, unfound} {
			if err == nil || errors.Is(err, ErrRepository) || !strings.Contains(err.Error(), syscall.EMFILE.Error()) {
				t.Errorf("without descriptors: %v", err)
			}
		}
	})
}
