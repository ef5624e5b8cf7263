package shortid

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestValid(t *testing.T) {
	for word, want := range map[string]bool{"1a2b3c4d": true, "1A2B3C4D5": true, strings.Repeat("a", 64): true, "1a2b3c4": false, "1a2bxc4d": false, strings.Repeat("a", 65): false, "": false} {
		if Valid(word) != want {
			t.Errorf("Valid(%q) is %v", word, !want)
		}
	}
}

func TestInDir(t *testing.T) {
	dir, a, b := t.TempDir(), "1a2b3c4d"+strings.Repeat("0", 56), "1a2b3c4d"+strings.Repeat("f", 56)
	for _, name := range []string{a, b, "1a2b3c4d-notes", strings.Repeat("2", 64)} {
		if err := os.Mkdir(filepath.Join(dir, name), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	for digits, want := range map[string][]string{"1a2b3c4d": {a, b}, "1A2B3C4DF": {b}, "33333333": nil} {
		if got := InDir(dir, digits); !slices.Equal(got, want) {
			t.Errorf("%s finds %q, want %q", digits, got, want)
		}
	}
}

func TestAmbiguous(t *testing.T) {
	got := Ambiguous("builds", "1a2b3c4d", strings.Fields("a b c d e f g h i j")).Error()
	if !strings.HasPrefix(got, "10 builds match 1a2b3c4d. Give one of these ids:\n  a\n  b\n") || !strings.HasSuffix(got, "\n  h\n  and 2 more") {
		t.Error(got)
	}
}

func TestAShownIDCanBeTyped(t *testing.T) {
	got := Of([32]byte{0x01, 0x23, 0x45, 0x67, 0x89, 0xab, 0xcd})
	if got != "0123456789ab" || !Valid(got) {
		t.Errorf("got %q, want the first 12 digits", got)
	}
	if got := OfHex("abc"); got != "abc" {
		t.Errorf("a shorter text became %q", got)
	}
}
