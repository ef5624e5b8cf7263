package sideoutputs

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"gavel/api/seal"
	"gavel/cas"
	"gavel/raftfsm/build"
)

// Spool is a directory in which a worker keeps the side outputs of one build, such as its stdout and stderr. Each file
// is named by its SHA-256. The directory is created with the first file, so a command that prints nothing leaves
// nothing on the disk.
type Spool string

func (s Spool) path(sum build.ID) string { return filepath.Join(string(s), hex.EncodeToString(sum[:])) }

// Open opens a blob.
func (s Spool) Open(d cas.Digest) (io.ReadCloser, error) { return os.Open(s.path(d.Sum())) }

// Read returns the bytes of a blob.
func (s Spool) Read(d cas.Digest) ([]byte, error) { return os.ReadFile(s.path(d.Sum())) }

// take moves a file into the directory s, where the file is named by its hash, the argument `sum`. It does nothing if s
// already has a file with that hash.
func (s Spool) take(file string, sum build.ID) error {
	if _, err := os.Lstat(s.path(sum)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := os.MkdirAll(string(s), 0o700); err != nil {
		return err
	}
	return os.Rename(file, s.path(sum))
}

// TakeFiles moves the given files into the directory s, where each is named by its digest. Their paths are relative to
// dir. Empty files are skipped.
func (s Spool) TakeFiles(dir string, files []build.Output) error {
	for i := range files {
		if f := &files[i]; f.Size > 0 {
			if err := s.take(filepath.Join(dir, filepath.FromSlash(f.Path)), f.Digest); err != nil {
				return fmt.Errorf("storing %q as a side output: %w", f.Path, err)
			}
		}
	}
	return nil
}

// TakeRun moves the streams and files of the run r from another Spool directory into s.
func (s Spool) TakeRun(from Spool, r *Run) error {
	for _, d := range (&Annex{Runs: []Run{*r}}).Blobs() {
		if err := s.take(from.path(d.Sum()), d.Sum()); err != nil {
			return err
		}
	}
	return nil
}

// Put stores bytes as a stream.
func (s Spool) Put(data []byte) (Stream, error) {
	w := s.Writer()
	_, _ = w.Write(data) // Close reports the error
	return w.Close()
}

// Writer returns a writer of one stream. The caller must close it.
func (s Spool) Writer() *Writer { return &Writer{spool: s, maximum: MaxStreamBytes} }

// Writer saves a command's stdout or stderr to a file in a Spool directory. It keeps only the first MaxStreamBytes
// bytes. Write never fails, so a full disk does not change what the command does.
type Writer struct {
	spool   Spool
	maximum uint64
	file    *os.File // nil until the first byte
	hash    hash.Hash
	stream  Stream
	err     error
}

// Write implements io.Writer.
func (w *Writer) Write(p []byte) (int, error) {
	fits := p[:min(uint64(len(p)), w.maximum-w.stream.Plain.Size)]
	w.stream.Cut = w.stream.Cut || len(fits) < len(p)
	if len(fits) == 0 || w.err != nil {
		return len(p), nil
	}
	if w.file == nil {
		if w.err = os.MkdirAll(string(w.spool), 0o700); w.err == nil {
			w.file, w.err = os.CreateTemp(string(w.spool), "open-")
		}
		w.hash = sha256.New()
		if w.err != nil {
			return len(p), nil
		}
	}
	w.hash.Write(fits)
	w.stream.Plain.Size += uint64(len(fits))
	_, w.err = w.file.Write(fits)
	return len(p), nil
}

// Close returns the stream, or the first error of the disk.
func (w *Writer) Close() (Stream, error) {
	if w.file != nil {
		w.hash.Sum(w.stream.Plain.Sum[:0])
		w.err = errors.Join(w.err, w.file.Close(), os.Rename(w.file.Name(), w.spool.path(w.stream.Plain.Sum)))
	}
	if w.err != nil {
		return Stream{}, fmt.Errorf("saving the command's output: %w", w.err)
	}
	return w.stream, nil
}

// ErrKey says that the public key for a build's logs is invalid, so that the build's stdout and stderr cannot be
// encrypted to it.
var ErrKey = errors.New("the log key is not a usable encryption key")

// Seal encrypts each stream in a, such as stdout, to the public key given as the argument `to`. It stores the encrypted
// copies in the directory s, and records them in each stream's field Sealed.
func (s Spool) Seal(a *Annex, to build.ID) error {
	done := map[Blob]Blob{{}: {}}
	for i := range a.Runs {
		for _, stream := range a.Runs[i].Streams() {
			if _, ok := done[stream.Plain]; !ok {
				sealed, err := s.seal(stream.Plain, to)
				if err != nil {
					return err
				}
				done[stream.Plain] = sealed
			}
			stream.Sealed = done[stream.Plain]
		}
	}
	return nil
}

func (s Spool) seal(b Blob, to build.ID) (Blob, error) {
	plain, err := s.Read(b.Digest())
	if err != nil {
		return Blob{}, err
	}
	sealed, err := seal.Stream(to, b.Sum, plain)
	if err != nil {
		return Blob{}, fmt.Errorf("%w: %w", ErrKey, err)
	}
	out := BlobOf(cas.Of(sealed))
	return out, os.WriteFile(s.path(out.Sum), sealed, 0o600)
}
