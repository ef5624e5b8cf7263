package main

import (
	"crypto/sha256"
	"fmt"
	"io"
	"os"
	"testing"

	"gavel/verify/page"
)

func TestPageIsWrittenOnce(t *testing.T) {
	t.Chdir(t.TempDir())
	write := func(content string, err error) (fmt.Stringer, error) {
		return writePage(nil, io.Discard, func() ([]byte, error) { return []byte(content), err })
	}
	if _, err := write("", page.ErrNoChecker); err == nil {
		t.Error("a page without a checker was written")
	}
	if said, err := write("first", nil); err != nil || said.String() != fmt.Sprintf("%x  gavel-check.html\n", sha256.Sum256([]byte("first"))) {
		t.Errorf("got %v, %v", said, err)
	}
	_, err := write("second", nil)
	if got, _ := os.ReadFile(page.FileName); err == nil || string(got) != "first" {
		t.Errorf("after a second call the file has %q: %v", got, err)
	}
}
