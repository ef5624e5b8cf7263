package accounting

import (
	"archive/tar"
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"gavel/internal/base/checkout"
)

// repository reads the objects of one commit, in a clone or in one of its submodules.
type repository struct {
	dir, commit string
	at          string // its path in the outermost commit: empty, or with a slash at its end

	reader   *exec.Cmd // git cat-file, once it runs
	requests io.WriteCloser
	answers  *bufio.Reader
}

// output runs git, and puts its message into the error.
func output(git *exec.Cmd) (string, error) {
	out, err := git.Output()
	if exit := (*exec.ExitError)(nil); errors.As(err, &exit) {
		err = fmt.Errorf("git: %s", bytes.TrimSpace(exit.Stderr))
	}
	return string(out), err
}

func (r *repository) start(ctx context.Context) (err error) {
	// Without these limits git maps whole packs into its memory.
	git := checkout.Git(ctx, r.dir, "-c", "core.packedGitLimit=32m", "-c", "core.packedGitWindowSize=8m", "-c", "core.deltaBaseCacheLimit=32m",
		"-c", "core.bigFileThreshold=16m", "cat-file", "--batch")
	if r.requests, err = git.StdinPipe(); err != nil {
		return err
	}
	answers, err := git.StdoutPipe()
	if err != nil {
		return err
	}
	if err := git.Start(); err != nil {
		return err
	}
	r.reader, r.answers = git, bufio.NewReaderSize(answers, 1<<16)
	return nil
}

func (r *repository) close() {
	if r.reader != nil {
		_ = r.reader.Process.Kill() // it only reads, so nothing is lost
		_ = r.reader.Wait()
		r.reader = nil
	}
}

// blobs passes the content of each file to use, which must read all of it.
func (r *repository) blobs(ctx context.Context, files []*entry, use func(*entry, io.Reader) error) error {
	if r.reader == nil {
		if err := r.start(ctx); err != nil {
			return err
		}
	}
	var ids bytes.Buffer
	for _, e := range files {
		ids.WriteString(e.id + "\n")
	}
	go func(to io.Writer) { _, _ = ids.WriteTo(to) }(r.requests) // after a failure the answers end too
	for _, e := range files {
		if err := r.blob(e, use); err != nil {
			r.close()
			return fmt.Errorf("reading %q in the clone: %w", e.path, errors.Join(err, ctx.Err()))
		}
	}
	return nil
}

func (r *repository) blob(e *entry, use func(*entry, io.Reader) error) error {
	header, err := r.answers.ReadString('\n')
	if err != nil {
		return err
	}
	if header != e.id+" blob "+strconv.FormatInt(e.sizeBytes, 10)+"\n" {
		return fmt.Errorf("git printed %q", header)
	}
	if err := use(e, io.LimitReader(r.answers, e.sizeBytes)); err != nil {
		return err
	}
	_, err = r.answers.Discard(len("\n"))
	return err
}

// export calls use for each of the paths, with the content that git archive writes: eol=crlf and export-subst are
// applied. It runs git in an empty repository that borrows the clone's objects. That repository has none of the clone's
// settings, so no filter program can run.
func (r *repository) export(ctx context.Context, paths []string, use func(path string, content io.Reader) error) error {
	objects, err := output(checkout.Git(ctx, r.dir, "rev-parse", "--git-path", "objects"))
	if err != nil {
		return err
	}
	objects = filepath.FromSlash(strings.TrimSuffix(objects, "\n"))
	if !filepath.IsAbs(objects) {
		objects = filepath.Join(r.dir, objects)
	}
	temp, err := os.MkdirTemp("", "gavel-export-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(temp)
	config := "[core]\nbare = true\neol = lf\n"
	if len(r.commit) == 64 {
		config += "repositoryformatversion = 1\n[extensions]\nobjectformat = sha256\n"
	}
	for name, text := range map[string]string{
		"HEAD": r.commit, "config": config, "refs/.keep": "", "objects/info/alternates": filepath.ToSlash(objects), "info/attributes": "* -export-ignore",
	} {
		name = filepath.Join(temp, filepath.FromSlash(name))
		if err := errors.Join(os.MkdirAll(filepath.Dir(name), 0o700), os.WriteFile(name, []byte(text+"\n"), 0o600)); err != nil {
			return err
		}
	}
	for some := range slices.Chunk(paths, pathsAtOnce) {
		git := checkout.Isolated(ctx, temp, append([]string{"--git-dir=.", "--literal-pathspecs", "archive", "--format=tar", r.commit, "--"}, some...)...)
		if err := readExport(git, use); err != nil {
			return fmt.Errorf("applying the commit's .gitattributes: %w", err)
		}
	}
	return nil
}

func readExport(git *exec.Cmd, use func(path string, content io.Reader) error) error {
	out, err := git.StdoutPipe()
	if err != nil {
		return err
	}
	if err := git.Start(); err != nil {
		return err
	}
	for files := tar.NewReader(out); err == nil; {
		var h *tar.Header
		if h, err = files.Next(); err == nil && h.Typeflag == tar.TypeReg {
			err = use(h.Name, files)
		}
	}
	if errors.Is(err, io.EOF) {
		err = nil
	}
	_, drained := io.Copy(io.Discard, out)
	return errors.Join(err, drained, git.Wait())
}
