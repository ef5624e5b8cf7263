package tlog

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestScrubReplacesEveryDamagedTile(t *testing.T) {
	dir := t.TempDir()
	l := must(openLog(dir, unsynced{}))
	for _, n := range []int{2*tileWidth + 3, 4} { // the second batch leaves a narrower tile behind
		var entries [][]byte
		for i := range n {
			entries = append(entries, fmt.Append(nil, "entry ", n, i))
		}
		if err := l.AppendAt(l.Size(), entries); err != nil {
			t.Fatal(err)
		}
	}
	right := make(map[string][]byte)
	for _, p := range append(Paths(l.Size()), "tile/0/002.p/3", "tile/entries/002.p/3") {
		right[p] = must(os.ReadFile(filepath.Join(dir, p)))
	}
	scrub := func(peer map[string][]byte) ([]string, error) {
		return l.Scrub(func(int64) bool { return true }, func(path string, _ int64, check func([]byte) error) ([]byte, error) {
			return peer[path], check(peer[path])
		})
	}
	if mended, err := scrub(nil); len(mended) > 0 || err != nil {
		t.Fatalf("in a whole log: %v, %v", mended, err)
	}
	for p, content := range right {
		flipped := bytes.Clone(content)
		flipped[len(flipped)-1] ^= 1
		for _, damaged := range [][]byte{flipped, content[:len(content)/2]} {
			if err := os.WriteFile(filepath.Join(dir, p), damaged, 0o644); err != nil {
				t.Fatal(err)
			}
			if !strings.Contains(p, ".p/") {
				if _, err := scrub(map[string][]byte{p: flipped}); err == nil || !strings.Contains(err.Error(), p) {
					t.Errorf("%s with a wrong copy at the peer: %v", p, err)
				}
			}
			mended, err := scrub(right)
			if !slices.Equal(mended, []string{p}) || err != nil || !bytes.Equal(must(os.ReadFile(filepath.Join(dir, p))), content) {
				t.Errorf("%s: mended %v, %v", p, mended, err)
			}
		}
	}
}
