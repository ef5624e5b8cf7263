package gitsource

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"strings"

	"gavel/internal/base/gitcheckout"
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
	git := gitcheckout.Git(ctx, dir, "-c", "core.packedGitLimit=32m", "-c", "core.packedGitWindowSize=8m", "-c", "core.deltaBaseCacheLimit=32m",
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
	err = gitcheckout.ReadObject(o.answers, to, func(foundID, foundKind string, foundSize int64) error {
		size = foundSize
		if foundID != id || foundKind != kind {
			return fmt.Errorf("%w: git returned the %s %s", gitcheckout.ErrNoObject, foundKind, foundID)
		}
		if size > limit {
			return fmt.Errorf("%w: the %s %s has %d bytes, but the limit is %d", ErrTree, kind, id, size, limit)
		}
		return nil
	})
	switch {
	case errors.Is(err, gitcheckout.ErrCutOff):
		return 0, o.explainFailure(err)
	case errors.Is(err, gitcheckout.ErrNoObject):
		return 0, fmt.Errorf("%w: %w for the %s %s; fetch the full repository", ErrRepository, err, kind, id)
	case errors.Is(err, gitcheckout.ErrForged):
		return 0, fmt.Errorf("%w: %w", ErrRepository, err)
	case err != nil:
		return 0, err
	}
	return size, nil
}

// explainFailure waits for git to exit after a failed read, and returns an error that includes git's message.
func (o *objects) explainFailure(err error) error {
	waited := o.Close() // now its standard error is complete
	if says := strings.TrimSpace(o.says.String()); says != "" {
		return fmt.Errorf("git says %q", says)
	}
	return fmt.Errorf("querying git: %w", errors.Join(err, waited))
}
