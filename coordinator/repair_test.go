package coordinator

import (
	"os"
	"testing"
)

func TestTheIndexOfFilesIsSetAsideWithTheLog(t *testing.T) {
	c := &Config{Dir: t.TempDir()}
	if err := os.WriteFile(c.lineageFile(), []byte("made from a wrong log"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := c.setAside(c.evidenceFiles()...); err != nil || exists(c.lineageFile()) {
		t.Errorf("the index is still there, or: %v", err)
	}
}
