package saltedhash

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"testing"

	"gavel/cas"
	"gavel/raftfsm/build"
)

// written puts files with these contents into a directory, and returns their manifest.
func written(t testing.TB, contents ...[]byte) (dir string, m *build.Manifest) {
	dir, m = t.TempDir(), &build.Manifest{Status: build.StatusExited, Outputs: []build.Output{{Path: "a", Type: build.OutputSymlink, Target: "f0"}}}
	for i, c := range contents {
		o := build.Output{Path: fmt.Sprintf("f%d", i), Type: build.OutputFile, Digest: sha256.Sum256(c), Size: uint64(len(c))}
		if err := os.WriteFile(filepath.Join(dir, o.Path), c, 0o600); err != nil {
			t.Fatal(err)
		}
		m.Outputs = append(m.Outputs, o)
	}
	return dir, m
}

func TestTheSaltComesFirstAndEachContentOnce(t *testing.T) {
	large := bytes.Repeat([]byte("large"), bufferBytes)
	dir, m := written(t, []byte("one"), nil, large, []byte("one"))
	opened, salts := 0, []build.ID{{1}, {2}, {3}}
	sums, err := Sums(t.Context(), m, func(path string, d cas.Digest) (io.ReadCloser, error) {
		opened++
		return InDir(dir)(path, d)
	}, salts...)
	if err != nil || opened != 2 {
		t.Fatalf("%d files were opened: %v", opened, err)
	}
	for i, salt := range salts {
		want := sha256.Sum256(append(append(salt[:], "one"...), large...))
		if given, err := Of(m, salt, large, []byte("one")); sums[i] != want || given != want {
			t.Errorf("salt %d: %x from files and %x from memory (%v), want %x", i, sums[i], given, err, want)
		}
	}
}

func TestAResultWithoutBytesHasNoSaltedDigest(t *testing.T) {
	_, m := written(t, nil)
	if sum, err := Of(m, build.ID{1}); err != nil || sum != (build.ID{}) {
		t.Errorf("%x, %v", sum, err)
	}
}

// A worker would be fined for the digest of a file that has changed on its disk.
func TestOtherBytesGiveNoDigest(t *testing.T) {
	dir, m := written(t, []byte("right"))
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := Sums(ended, m, InDir(dir), build.ID{1}); !errors.Is(err, context.Canceled) {
		t.Errorf("after the context has ended: %v", err)
	}
	for _, other := range []string{"wrong", "righ", "right!"} {
		if err := os.WriteFile(filepath.Join(dir, "f0"), []byte(other), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := Sums(t.Context(), m, InDir(dir), build.ID{1}); !errors.Is(err, cas.ErrDigestMismatch) {
			t.Errorf("%q: %v", other, err)
		}
	}
}

// BenchmarkSums hashes an output of 256 MiB: with no salt as its manifest does, with one as a worker, and with
// three as a coordinator.
func BenchmarkSums(b *testing.B) {
	dir, m := written(b, make([]byte, 256<<20))
	for _, salts := range []int{0, 1, 3} {
		b.Run(fmt.Sprintf("salts=%d", salts), func(b *testing.B) {
			b.SetBytes(256 << 20)
			for b.Loop() {
				if _, err := Sums(b.Context(), m, InDir(dir), make([]build.ID, salts)...); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
