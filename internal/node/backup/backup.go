// Package backup writes and reads backup files. A backup is a tar archive that begins with its format version, and ends
// with a Head and a checksum of everything before it. The package never interprets the archived files. Read returns a
// Head only for an intact archive, and rejects paths that lead outside the archive.
package backup

import (
	"archive/tar"
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"hash"
	"io"
	"io/fs"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"gavel/internal/base/dataformat"
)

// These are the names of the files and directories in a backup.
const (
	Genesis  = "genesis.bin"
	Keys     = "keys/"
	Node     = "coordinator/" // the databases, and the files beside the transparency log
	Store    = "store/"
	Leaves   = "leaves/" // of the transparency log, in the order of the names
	State    = "state.bin"
	Config   = "former-coordinator.json"
	Settings = "former-up.json" // only of a farm of gavel up

	formatName, headName, sumName = "gavel-backup", "backup.json", "checksum"
)

// maxOwnBytes limits the size of each of a backup's three metadata files: format, head and checksum.
const maxOwnBytes = 1 << 20

// Head is the metadata of a backup: the farm, the coordinator, and the point in the farm's history at which it was
// taken.
type Head struct {
	Cluster     string    `json:"cluster"` // in hex, as State and Root
	Coordinator string    `json:"coordinator"`
	Taken       time.Time `json:"taken"`
	Entry       uint64    `json:"entry"` // the last of Raft's log
	State       string    `json:"state_hash"`
	Builds      uint64    `json:"builds"` // submitted so far
	Leaves      uint64    `json:"leaves"`
	Root        string    `json:"root"`
	// Service names the external service that stores the farm's blobs. If it is set, the blobs are not in the backup.
	Service string `json:"service,omitempty"`
	// Lacks is empty unless the backup may be missing blobs that only other coordinators have. It then holds the error that
	// kept them out.
	Lacks string `json:"lacks,omitempty"`
	// Keys lists the names of the private keys in the backup. Writer and Read derive the list from the archived files.
	Keys []string `json:"keys"`
}

// File describes one file or directory in a backup. A later entry with the same name replaces an earlier one.
type File struct {
	Name     string // with slashes
	Size     int64
	Mode     fs.FileMode
	Modified time.Time
}

// tally accumulates the checksum and the names of the private keys, for both the writer and the reader of a backup.
type tally struct {
	sum  hash.Hash
	keys []string
}

func (t *tally) begin(f File) {
	fmt.Fprintf(t.sum, "%q %d %o %d\n", f.Name, f.Size, f.Mode&(fs.ModePerm|fs.ModeDir), f.Modified.Unix())
	if name, ok := strings.CutPrefix(f.Name, Keys); ok && !strings.HasSuffix(name, ".pub") {
		t.keys = append(t.keys, name)
	}
}

func (t *tally) text() []byte { return fmt.Appendf(nil, "%x\n", t.sum.Sum(nil)) }

// Writer writes a backup.
type Writer struct {
	tar *tar.Writer
	tally
}

// NewWriter begins a backup.
func NewWriter(to io.Writer) (*Writer, error) {
	w := &Writer{tar.NewWriter(to), tally{sha256.New(), []string{}}}
	return w, w.Put(formatName, fmt.Appendln(nil, dataformat.Current))
}

// Add writes the first f.Size bytes of content.
func (w *Writer) Add(f File, content io.Reader) error {
	f.Modified = f.Modified.Truncate(time.Second)
	w.begin(f)
	h := &tar.Header{Typeflag: tar.TypeReg, Name: f.Name, Size: f.Size, Mode: int64(f.Mode.Perm()), ModTime: f.Modified}
	if f.Mode.IsDir() {
		h.Typeflag = tar.TypeDir
	}
	err := w.tar.WriteHeader(h)
	if err == nil {
		_, err = io.CopyN(io.MultiWriter(w.tar, w.sum), content, f.Size)
	}
	if err != nil {
		return fmt.Errorf("copying %s: %w", f.Name, err)
	}
	return nil
}

// Put writes a file that only its owner may read.
func (w *Writer) Put(name string, content []byte) error {
	return w.Add(File{name, int64(len(content)), 0o600, time.Now()}, bytes.NewReader(content))
}

// End completes the backup.
func (w *Writer) End(h *Head) error {
	h.Keys = w.keys
	raw, err := json.MarshalIndent(h, "", "  ")
	if err == nil {
		err = w.Put(headName, raw)
	}
	if err == nil {
		err = w.Put(sumName, w.text())
	}
	return errors.Join(err, w.tar.Close())
}

// ErrDamaged says that a file is no whole backup.
var ErrDamaged = errors.New("the file is not a complete backup of a farm")

// Read reads a backup and calls take for each file. take may ignore the content. The files are unverified until Read
// returns without an error.
func Read(from io.Reader, take func(File, io.Reader) error) (*Head, error) {
	r, t := tar.NewReader(from), tally{sha256.New(), []string{}}
	var head []byte
	for first := true; ; first = false {
		h, err := r.Next()
		switch {
		case errors.Is(err, io.EOF):
			return nil, fmt.Errorf("%w: it ends before its checksum", ErrDamaged)
		case err != nil:
			return nil, wrapDamaged(err)
		case first != (h.Name == formatName):
			return nil, fmt.Errorf("%w: it does not begin with a backup's header", ErrDamaged)
		case h.Typeflag != tar.TypeReg && h.Typeflag != tar.TypeDir || !fs.ValidPath(h.Name) || !filepath.IsLocal(h.Name):
			return nil, fmt.Errorf("%w: its entry %q has an unsafe path, or is neither a file nor a directory", ErrDamaged, h.Name)
		case h.Name == sumName:
			return t.end(r, head)
		}
		f := File{h.Name, h.Size, h.FileInfo().Mode() & (fs.ModePerm | fs.ModeDir), h.ModTime}
		t.begin(f)
		content := io.TeeReader(r, t.sum)
		switch h.Name {
		case formatName:
			err = checkFormat(content)
		case headName:
			head, err = io.ReadAll(io.LimitReader(content, maxOwnBytes))
		default:
			err = take(f, content)
		}
		if err == nil {
			_, err = io.Copy(io.Discard, content)
		}
		if err != nil {
			return nil, wrapDamaged(err)
		}
	}
}

// wrapDamaged wraps err in ErrDamaged if it means that the tar archive is truncated or malformed. It returns other errors
// unchanged.
func wrapDamaged(err error) error {
	if errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, tar.ErrHeader) || errors.Is(err, tar.ErrFieldTooLong) {
		return fmt.Errorf("%w: it is cut off or damaged (%v)", ErrDamaged, err)
	}
	return err
}

func checkFormat(content io.Reader) error {
	raw, err := io.ReadAll(io.LimitReader(content, maxOwnBytes))
	if err != nil {
		return err
	}
	n, err := strconv.ParseUint(strings.TrimSpace(string(raw)), 10, 64)
	switch {
	case err != nil:
		return fmt.Errorf("%w: it does not state its data format", ErrDamaged)
	case n > dataformat.Current:
		return fmt.Errorf("the backup has data format %d, but this gavel reads formats up to %d: use a newer release", n, dataformat.Current)
	}
	return nil
}

func (t *tally) end(r *tar.Reader, head []byte) (*Head, error) {
	sum, err := io.ReadAll(io.LimitReader(r, maxOwnBytes))
	if err != nil {
		return nil, wrapDamaged(err)
	}
	h := new(Head)
	if !bytes.Equal(sum, t.text()) || json.Unmarshal(head, h) != nil {
		return nil, fmt.Errorf("%w: its content does not match its checksum", ErrDamaged)
	}
	if _, err := r.Next(); !errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("%w: it has extra data after its checksum", ErrDamaged)
	}
	h.Keys = t.keys
	return h, nil
}
