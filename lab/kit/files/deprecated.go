// Package files is the old place of a test kit. It holds aliases of the names that were released here.
//
// Deprecated: the kit is for gavel's own tests, in internal/testkit/files.
package files

import (
	"io"
	"testing"

	"gavel/internal/testkit/files"
)

func GitIn(t *testing.T, dir string, args ...string) string { return files.GitIn(t, dir, args...) }

func Golden(t *testing.T, name string, got []byte) { files.Golden(t, name, got) }

func Modify(t testing.TB, dir string, names ...string) { files.Modify(t, dir, names...) }

func SayTo(w io.Writer) func(format string, args ...any) { return files.SayTo(w) }

func Write(t testing.TB, dir string, contents map[string]string) { files.Write(t, dir, contents) }
