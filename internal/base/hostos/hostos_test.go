package hostos

import (
	"os"
	"path/filepath"
	"testing"
)

func TestALockLastsUntilItsFileIsClosed(t *testing.T) {
	path := filepath.Join(t.TempDir(), "lock")
	var files [2]*os.File
	for i := range files {
		var err error
		if files[i], err = os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o600); err != nil {
			t.Fatal(err)
		}
		defer files[i].Close()
	}
	if first, second := TryLock(files[0]), TryLock(files[1]); first != nil || second == nil {
		t.Fatalf("the first gets %v, the second %v", first, second)
	}
	files[0].Close()
	if err := TryLock(files[1]); err != nil {
		t.Error(err)
	}
}
