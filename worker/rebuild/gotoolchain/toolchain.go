package gotoolchain

import (
	"archive/zip"
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/mod/sumdb/dirhash"

	"gavel/api/action"
	"gavel/internal/base/lazyregexp"
	"gavel/raftfsm/build"
	"gavel/verify/attest"
)

// versionForm matches a version of Go as in its module, such as 1.26.8 or 1.27rc1. Go 1.21
// is the first whose releases can be reproduced, and since then the first release of a line
// is 1.N.0.
var versionForm = lazyregexp.New(`^1\.(2[1-9]|[3-9][0-9]|[1-9][0-9]{2})(\.[0-9]{1,3}|rc[0-9]{1,2}|beta[0-9]{1,2})$`)

// ErrToolchain is wrapped if the toolchain does not exist or its module is malformed.
var ErrToolchain = errors.New("the Go toolchain cannot be rebuilt")

// Toolchain is a published toolchain for one platform.
type Toolchain struct {
	Version      string // without the prefix "go"
	OS, Arch     string
	Sum          string // h1: of the module, as the go command checked it
	Vouched      bool   // whether the go command checked it against the Go project's checksum database
	Unvouched    string // why it was not checked, if Vouched is false
	zip          string // the module's file
	Files, Bytes int64  // of the module
}

// Fetch downloads a toolchain's module with the go command, from the configured proxy, and
// lets it check the module against the checksum database. The module is stored in the go
// command's own cache.
func Fetch(ctx context.Context, version, goos, goarch string) (*Toolchain, error) {
	version = strings.TrimPrefix(version, "go")
	if !versionForm.MatchString(version) {
		return nil, fmt.Errorf("%w: %q is not a supported Go version; give a complete version such as 1.26.8. Releases before 1.21 cannot be reproduced", ErrToolchain, version)
	}
	t := &Toolchain{Version: version, OS: goos, Arch: goarch}
	dir, err := os.MkdirTemp("", "gavel-toolchain-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	// This separate module has no go.sum. The go command would otherwise trust a go.sum in
	// a parent directory and not ask the database.
	if err := os.WriteFile(filepath.Join(dir, "go.mod"), []byte("module fetched\n"), 0o644); err != nil {
		return nil, err
	}
	s, err := readSettings(ctx, dir)
	if err != nil {
		return nil, err
	}
	t.Unvouched = s.unvouched()
	t.Vouched = t.Unvouched == ""
	out, err := run(ctx, dir, s.forced(), "mod", "download", "-json", t.module())
	var m struct{ Zip, Sum, Error string }
	broken := json.Unmarshal([]byte(out), &m)
	switch {
	case ctx.Err() != nil:
		return nil, ctx.Err()
	case err != nil && broken == nil && m.Error != "":
		return nil, fmt.Errorf("%w: the go command failed: %s", ErrToolchain, lastLines(m.Error))
	case err != nil:
		return nil, fmt.Errorf("%w: %w", ErrToolchain, err)
	case broken != nil || m.Zip == "" || m.Sum == "":
		return nil, fmt.Errorf("%w: unexpected output from the go command: %s", ErrToolchain, lastLines(out))
	}
	t.zip, t.Sum = m.Zip, m.Sum
	// The go command checked the module only when it downloaded it, which may be long ago.
	sum, err := dirhash.HashZip(t.zip, dirhash.Hash1)
	if err != nil {
		return nil, fmt.Errorf("%w: reading the toolchain module: %w", ErrToolchain, err)
	}
	if sum != t.Sum {
		return nil, fmt.Errorf("%w: %s has checksum %s, want %s; run go clean -modcache and try again", ErrToolchain, t.zip, sum, t.Sum)
	}
	return t, nil
}

func (t *Toolchain) module() string {
	return modulePath + "@v0.0.1-go" + t.Version + "." + t.OS + "-" + t.Arch
}

// run runs this machine's own go command, without switching to another toolchain, and adds
// env to its environment. It returns the output even if the command fails.
func run(ctx context.Context, dir string, env []string, args ...string) (string, error) {
	c := exec.CommandContext(ctx, "go", args...)
	// GOFLAGS could contain -insecure, and the last two variables could exempt modules from
	// the database.
	c.Dir, c.Env = dir, append(os.Environ(), "GOTOOLCHAIN=local", "GOFLAGS=-mod=mod", "GOWORK=off", "GONOSUMCHECK=", "GIT_HTTP_USER_AGENT=")
	c.Env = append(c.Env, env...)
	var out, failed bytes.Buffer
	c.Stdout, c.Stderr = &out, &failed
	err := c.Run()
	if ctx.Err() != nil {
		return "", ctx.Err()
	}
	if err == nil && out.Len() > maxAnswerBytes {
		err = errors.New("the go command's output exceeds the size limit")
	}
	if err != nil {
		return out.String(), fmt.Errorf("go %s: %w: %s", strings.Join(args, " "), err, lastLines(failed.String()+out.String()))
	}
	return out.String(), nil
}

func lastLines(text string) string {
	lines := strings.Split(strings.TrimSpace(text), "\n")
	return strings.Join(lines[max(0, len(lines)-shownErrorLines):], "; ")
}

// treeDir is the directory in the input tree to which a toolchain is unpacked.
const treeDir = "go"

// isProgram reports whether a file of the toolchain module is a program that the build produces.
func isProgram(name string) bool {
	return strings.HasPrefix(name, "bin/") || strings.HasPrefix(name, "pkg/tool/")
}

// Unpack writes all files that a toolchain is built from below dir. It returns the digests
// of the published programs, sorted by path, with paths as in the outputs of Action.
func (t *Toolchain) Unpack(ctx context.Context, dir string) ([]build.Expected, error) {
	r, err := zip.OpenReader(t.zip)
	if err != nil {
		return nil, fmt.Errorf("%w: reading the toolchain module: %w", ErrToolchain, err)
	}
	defer r.Close()
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, err
	}
	root, err := os.OpenRoot(dir)
	if err != nil {
		return nil, err
	}
	defer root.Close()
	var published []build.Expected
	if len(r.File) > maxFiles {
		return nil, fmt.Errorf("%w: the toolchain module has %d files, at most %d are allowed", ErrToolchain, len(r.File), maxFiles)
	}
	for _, f := range r.File {
		name, ok := strings.CutPrefix(f.Name, t.module()+"/")
		if !ok || !build.CleanPath(name) || ctx.Err() != nil {
			return nil, errors.Join(ctx.Err(), fmt.Errorf("%w: the toolchain module has a file with the invalid name %q", ErrToolchain, f.Name))
		}
		t.Files++
		if isProgram(name) {
			e := build.Expected{Path: path.Join(treeDir, name)}
			if e.Digest, err = t.digest(f); err != nil {
				return nil, err
			}
			published = append(published, e)
			continue
		}
		if err := t.unpack(root, f, path.Join(treeDir, sourceName(name))); err != nil {
			return nil, err
		}
	}
	slices.SortFunc(published, func(a, b build.Expected) int { return strings.Compare(a.Path, b.Path) })
	if len(published) == 0 || len(published) > build.MaxExpected {
		return nil, fmt.Errorf("%w: the toolchain module has %d programs, want 1 to %d", ErrToolchain, len(published), build.MaxExpected)
	}
	return published, nil
}

// sourceName converts a file's name in the module to its name in the source tree. A module cannot contain another module's
// go.mod, so toolchain modules store it as _go.mod.
func sourceName(name string) string {
	if dir, base := path.Split(name); base == "_go.mod" {
		return dir + "go.mod"
	}
	return name
}

// content opens a file of the module. It fails if the module is larger than maxBytes.
func (t *Toolchain) content(f *zip.File) (io.ReadCloser, error) {
	if t.Bytes += int64(f.UncompressedSize64); f.UncompressedSize64 > maxBytes || t.Bytes > maxBytes {
		return nil, fmt.Errorf("%w: the toolchain module has more than %d bytes", ErrToolchain, int64(maxBytes))
	}
	return f.Open() // the reader returns at most the declared size and checks the checksum
}

func (t *Toolchain) digest(f *zip.File) (sum [32]byte, err error) {
	r, err := t.content(f)
	if err != nil {
		return sum, err
	}
	defer r.Close()
	h := sha256.New()
	if _, err := io.Copy(h, r); err != nil {
		return sum, fmt.Errorf("%w: reading %s: %w", ErrToolchain, f.Name, err)
	}
	return [32]byte(h.Sum(nil)), nil
}

func (t *Toolchain) unpack(root *os.Root, f *zip.File, name string) error {
	r, err := t.content(f)
	if err != nil {
		return err
	}
	defer r.Close()
	if err := root.MkdirAll(filepath.FromSlash(path.Dir(name)), 0o755); err != nil {
		return err
	}
	out, err := root.OpenFile(filepath.FromSlash(name), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
	if err != nil {
		return err
	}
	_, err = io.Copy(out, r)
	return errors.Join(err, out.Close())
}

// script builds the toolchain with the Go that is in the sandbox. CGO_ENABLED must not be
// set, because its value would become the new toolchain's default and part of its build
// ids. The programs of a release are built without cgo anyway (cmd/dist, toolenv).
const script = `set -e
export GOROOT_BOOTSTRAP="$(env GOTOOLCHAIN=local go env GOROOT)"
export GOTOOLCHAIN=local GOOS="$1" GOARCH="$2" GOPROXY=off GOFLAGS=
unset CGO_ENABLED
cd go/src
exec bash make.bash
`

// Action returns the action that builds the unpacked sources, in a root with bash and a Go
// that can compile this version. The caller must set its input root.
func (t *Toolchain) Action(root string, published []build.Expected, env []attest.EnvVar) *action.Action {
	a := &action.Action{
		Argv: []string{"sh", "-c", script, "sh", t.OS, t.Arch}, Env: slices.Clone(env), Root: root, TimeoutMillis: timeoutMillis,
		Limits: attest.Limits{MemoryBytes: memoryBytes, DiskBytes: diskBytes, Pids: pids},
	}
	for _, e := range published {
		a.Outputs = append(a.Outputs, e.Path)
	}
	return a
}
