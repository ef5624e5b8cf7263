package source

import (
	"bufio"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"strconv"
	"strings"

	"gavel/internal/base/checkout"
)

// ErrRepository says that a repository does not have the commit: clone or fetch it first. A failure of git or of the
// machine does not wrap it.
var ErrRepository = errors.New("the commit is not in this repository")

// objects reads a repository's objects through one process of `git cat-file --batch`, which can
// read packs and alternates.
type objects struct {
	command *exec.Cmd
	ask     io.WriteCloser
	answers *bufio.Reader
	says    *strings.Builder // git's standard error
	idBytes int
}

// openObjects starts git.
func openObjects(ctx context.Context, dir string, idBytes int) (*objects, error) {
	// Without these limits git maps whole packs into its memory.
	git := checkout.Git(ctx, dir, "-c", "core.packedGitLimit=32m", "-c", "core.packedGitWindowSize=8m", "-c", "core.deltaBaseCacheLimit=32m",
		"-c", "core.bigFileThreshold=16m", "cat-file", "--batch")
	o := &objects{command: git, says: &strings.Builder{}, idBytes: idBytes}
	o.command.Stderr = o.says
	var err error
	if o.ask, err = o.command.StdinPipe(); err != nil {
		return nil, fmt.Errorf("starting git: %w", err)
	}
	answers, err := o.command.StdoutPipe()
	if err != nil {
		return nil, fmt.Errorf("starting git: %w", err)
	}
	o.answers = bufio.NewReaderSize(answers, 64<<10)
	if err := o.command.Start(); errors.Is(err, exec.ErrNotFound) {
		return nil, fmt.Errorf("starting git: %w; install git, which is needed to read the repository", err)
	} else if err != nil {
		return nil, fmt.Errorf("starting git: %w", err)
	}
	return o, nil
}

// Close ends git.
func (o *objects) Close() error {
	err := o.ask.Close()
	_, drained := io.Copy(io.Discard, o.answers)
	return errors.Join(err, drained, o.command.Wait())
}

// readAll reads a whole object of at most limit bytes.
func (o *objects) readAll(id, kind string, limit int64) ([]byte, error) {
	var out strings.Builder
	if _, err := o.read(id, kind, limit, &out); err != nil {
		return nil, err
	}
	return []byte(out.String()), nil
}

// read copies the content of a Git object to the given writer. It returns an error if the content does not hash to the
// object's id.
func (o *objects) read(id, kind string, limit int64, to io.Writer) (size int64, err error) {
	if _, err := io.WriteString(o.ask, id+"\n"); err != nil {
		return 0, o.explainFailure(err)
	}
	return o.readAnswer(id, kind, limit, to)
}

// readAnswer reads an object that was already requested from git, and writes its content to `to`. It returns an error if
// the content does not hash to the object's id.
func (o *objects) readAnswer(id, kind string, limit int64, to io.Writer) (size int64, err error) {
	header, err := o.header()
	if err != nil {
		return 0, o.explainFailure(err)
	}
	fields := strings.Fields(header)
	if len(fields) != 3 || fields[0] != id || fields[1] != kind {
		return 0, fmt.Errorf("%w: git returned %q for the %s %s; fetch the full repository", ErrRepository, header, kind, id)
	}
	if size, err = strconv.ParseInt(fields[2], 10, 64); err != nil || size < 0 || size > limit {
		return 0, fmt.Errorf("%w: the %s %s has %s bytes, but the limit is %d", ErrTree, kind, id, fields[2], limit)
	}
	h := hasher(o.idBytes, kind, size)
	var unwritten error // the rest of the object is still read, because the next answer follows it
	for left := size; left > 0; {
		piece, err := o.answers.Peek(int(min(left, int64(o.answers.Size()))))
		if err != nil {
			return 0, o.explainFailure(err)
		}
		if unwritten == nil {
			_, unwritten = io.MultiWriter(to, h).Write(piece)
		}
		n, _ := o.answers.Discard(len(piece)) // they are in the buffer
		left -= int64(n)
	}
	if end, err := o.answers.ReadByte(); err != nil || end != '\n' {
		return 0, o.explainFailure(errors.Join(err, errors.New("an object is incomplete")))
	}
	if unwritten != nil {
		return 0, fmt.Errorf("copying the %s %s: %w", kind, id, unwritten)
	}
	if got := hex.EncodeToString(h.Sum(nil)); got != id {
		return 0, fmt.Errorf("%w: the %s %s is damaged or forged: its content hashes to %s", ErrRepository, kind, id, got)
	}
	return size, nil
}

// header reads the line that git prints before an object.
func (o *objects) header() (string, error) {
	var line []byte
	for len(line) < maxHeaderBytes {
		b, err := o.answers.ReadByte()
		if err != nil {
			return "", err
		}
		if b == '\n' {
			return string(line), nil
		}
		line = append(line, b)
	}
	return "", errors.New("git's answer is incomplete")
}

// explainFailure waits for git to exit after a failed read, and returns an error that includes git's message.
func (o *objects) explainFailure(err error) error {
	waited := o.Close() // now its standard error is complete
	if says := strings.TrimSpace(o.says.String()); says != "" {
		return fmt.Errorf("git says %q", says)
	}
	return fmt.Errorf("querying git: %w", errors.Join(err, waited))
}
