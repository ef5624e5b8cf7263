package backup

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

func sample(t testing.TB, name string) []byte {
	var out bytes.Buffer
	w, err := NewWriter(&out)
	if err := errors.Join(err, w.Put(Keys+"cluster", []byte("secret")), w.Put(Keys+"cluster.pub", nil),
		w.Add(File{name, 4, 0o444, time.Unix(1000, 0)}, strings.NewReader("blob, and what came later")), w.End(&Head{Entry: 7})); err != nil {
		t.Fatal(err)
	}
	return out.Bytes()
}

// contents is all that a reader gets, but for the times of the files that Put wrote.
func contents(raw []byte) (string, error) {
	var all strings.Builder
	h, err := Read(bytes.NewReader(raw), func(f File, r io.Reader) error {
		fmt.Fprintln(&all, f.Name, f.Mode)
		_, err := io.Copy(&all, r)
		return err
	})
	return fmt.Sprint(all.String(), h), err
}

func TestEveryChangeAndEveryCutIsFound(t *testing.T) {
	raw := sample(t, "store/blob")
	want, err := contents(raw)
	if err != nil {
		t.Fatal(err)
	}
	for i := range raw {
		changed := slices.Clone(raw)
		changed[i] ^= 1 << (i % 8)
		for _, damaged := range [][]byte{changed, raw[:i]} {
			if got, err := contents(damaged); err == nil && got != want { // padding says nothing
				t.Fatalf("damage at byte %d gives %s", i, got)
			}
		}
	}
}

func TestUnpack(t *testing.T) {
	dir := t.TempDir()
	h, err := Unpack(bytes.NewReader(sample(t, "store/blob")), dir)
	if err != nil || h.Entry != 7 || !slices.Equal(h.Keys, []string{"cluster"}) {
		t.Fatal(h, err)
	}
	if info, err := os.Stat(filepath.Join(dir, "store", "blob")); err != nil || info.Size() != 4 || info.ModTime().Unix() != 1000 {
		t.Error(info, err)
	}
	for _, name := range []string{"../outside", "store/../../outside", filepath.Join(dir, "outside")} {
		if _, err := Unpack(bytes.NewReader(sample(t, name)), filepath.Join(dir, "inner")); !errors.Is(err, ErrDamaged) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func FuzzRead(f *testing.F) {
	raw := sample(f, "store/blob")
	want, _ := contents(raw)
	f.Add(raw)
	f.Fuzz(func(t *testing.T, raw []byte) {
		if got, err := contents(raw); err == nil && got != want {
			t.Errorf("a forged backup is read: %s", got)
		}
	})
}
