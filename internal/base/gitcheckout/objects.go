package gitcheckout

import (
	"bufio"
	"crypto/sha1"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
	"io"
	"strings"
)

// Object is a commit, a tag, a tree or a blob.
type Object struct{ ID, Kind, Content string }

// These errors of ReadObject are faults of the repository, and not of git.
var (
	ErrNoObject = errors.New("a Git object is missing")
	ErrForged   = errors.New("damaged or forged")
)

// ErrCutOff says that git has stopped in the middle of an answer.
var ErrCutOff = errors.New("git's answer is incomplete")

// NewHash returns a hash whose sum is an object's id, once the object's content is written to it. It is SHA-1 or SHA-256,
// by the length of the repository's ids.
func NewHash(idBytes int, kind string, size int64) hash.Hash {
	h := sha256.New()
	if idBytes == sha1.Size {
		h = sha1.New()
	}
	fmt.Fprintf(h, "%s %d\x00", kind, size)
	return h
}

// hash returns the id that the object's content has in a repository whose ids have that many digits.
func (o Object) hash(idDigits int) string {
	h := NewHash(idDigits/2, o.Kind, int64(len(o.Content)))
	_, _ = io.WriteString(h, o.Content) // a hash takes all
	return hex.EncodeToString(h.Sum(nil))
}

// ReadObject reads one answer of `git cat-file --batch`. It passes the answer's header to accept, and copies the content
// to `to` unless accept fails. It checks the content against the id, which git does not.
func ReadObject(answers *bufio.Reader, to io.Writer, accept func(id, kind string, size int64) error) error {
	header, err := answers.ReadSlice('\n')
	if err != nil {
		return ErrCutOff
	}
	var id, kind string
	var size int64
	if _, err := fmt.Sscan(string(header), &id, &kind, &size); err != nil || size < 0 {
		return fmt.Errorf("%w: git printed %.200q", ErrNoObject, header[:len(header)-1])
	}
	if err := accept(id, kind, size); err != nil {
		return err
	}
	h := NewHash(len(id)/2, kind, size)
	var unwritten error // the rest of the object is still read, because the next answer follows it
	for left := size; left > 0; {
		piece, err := answers.Peek(int(min(left, int64(answers.Size()))))
		if err != nil {
			return ErrCutOff
		}
		if unwritten == nil {
			_, unwritten = io.MultiWriter(to, h).Write(piece)
		}
		n, _ := answers.Discard(len(piece)) // they are in the buffer
		left -= int64(n)
	}
	if end, err := answers.ReadByte(); err != nil || end != '\n' {
		return ErrCutOff
	}
	if unwritten != nil {
		return fmt.Errorf("copying the %s %s: %w", kind, id, unwritten)
	}
	if got := hex.EncodeToString(h.Sum(nil)); got != id {
		return fmt.Errorf("the %s %s is %w: its content hashes to %s", kind, id, ErrForged, got)
	}
	return nil
}

// ReadObjects reads the whole output of `git cat-file --batch`, which must have count objects.
func ReadObjects(output io.Reader, count int) ([]Object, error) {
	answers := bufio.NewReader(output)
	all := make([]Object, count)
	for i := range all {
		var content strings.Builder
		err := ReadObject(answers, &content, func(id, kind string, size int64) error {
			all[i] = Object{ID: id, Kind: kind}
			content.Grow(int(size))
			return nil
		})
		if err != nil {
			return nil, err
		}
		all[i].Content = content.String()
	}
	return all, nil
}
