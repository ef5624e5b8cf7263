// Package sparse writes files whose long runs of zeros take no space on the disk, as in images of
// disks and databases. Reading returns exactly the written bytes. Only the content decides what is
// left out; the package never looks at how the source is stored. Until Finish is called, a file
// may be shorter than what was written.
package sparse

import (
	"bytes"
	"errors"
	"io"
	"os"
)

// blockBytes is the unit of holes in file systems.
const blockBytes = 4 << 10

var zeros [blockBytes]byte

// Writer writes a new, empty file from its beginning. Call Finish before using the file, because a
// hole at the end is missing until then.
type Writer struct {
	file *os.File
	at   int64 // bytes written, including holes
	hole bool  // the file still ends before at
}

// NewWriter returns a Writer of an empty file that nobody else writes to.
func NewWriter(f *os.File) *Writer { return &Writer{file: f} }

// Write implements io.Writer.
func (w *Writer) Write(p []byte) (n int, err error) {
	for n < len(p) {
		run, empty := w.nextRun(p[n:])
		if empty {
			_, err = w.file.Seek(int64(run), io.SeekCurrent)
			w.hole = true
		} else {
			run, err = w.file.Write(p[n : n+run])
			w.hole = false
		}
		n += run
		w.at += int64(run)
		if err != nil {
			return n, err
		}
	}
	return n, nil
}

// nextRun returns the length of the run of data or of zeros at the beginning of p, and whether it is zeros that can be
// skipped. Only whole blocks are skipped.
func (w *Writer) nextRun(p []byte) (n int, empty bool) {
	for n < len(p) {
		size := min(blockBytes-int((w.at+int64(n))%blockBytes), len(p)-n)
		zero := size == blockBytes && bytes.Equal(p[n:n+size], zeros[:])
		if n > 0 && zero != empty {
			return n, empty
		}
		n, empty = n+size, zero
	}
	return n, empty
}

// Finish sets the file's final size. It may be called again.
func (w *Writer) Finish() error {
	if !w.hole {
		return nil
	}
	w.hole = false
	return w.file.Truncate(w.at)
}

// Copy writes all of r to an empty file and closes it.
func Copy(to *os.File, r io.Reader) error {
	w := NewWriter(to)
	_, err := io.Copy(w, r)
	return errors.Join(err, w.Finish(), to.Close())
}
