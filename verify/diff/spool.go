package diff

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
)

// Blob is a sequence of bytes that can be read at any offset. *bytes.Reader, *strings.Reader and
// *io.SectionReader are blobs.
type Blob interface {
	io.ReaderAt
	Size() int64
}

// errBound is wrapped by errors about a limit that was reached.
var errBound = errors.New("limit reached")

// session is the state of one comparison, including how much of each limit remains. It is not safe for concurrent use.
type session struct {
	ctx     context.Context
	opts    Options
	bytes   int64 // remaining limit for decompressed bytes
	members int   // remaining limit for members
	around  []int64
	refs    *references
	judged  int // bytes of text that were searched for causes
	// compared counts the lookups made to pair files by their content. maxCompared limits it.
	compared int
}

func newSession(ctx context.Context, o Options) *session {
	s := &session{ctx: ctx, opts: o, bytes: maxDecompressedBytes, members: maxMembers, refs: newReferences()}
	if o.MaxDecompressedBytes > 0 {
		s.bytes = min(s.bytes, o.MaxDecompressedBytes)
	}
	for _, t := range o.Around {
		s.around = append(s.around, t.Unix())
	}
	return s
}

// chargeMembers subtracts n from the number of archive members that may still be read. It returns an error if the limit is
// exceeded or the context has ended.
func (s *session) chargeMembers(n int) error {
	if s.members -= n; s.members < 0 {
		return fmt.Errorf("%w: the archives have more than %d members", errBound, maxMembers)
	}
	return s.ctx.Err()
}

// reader reads a blob from its start, and fails when the session's context ends.
func (s *session) reader(b Blob) io.Reader {
	return &contextReader{s.ctx, io.NewSectionReader(b, 0, b.Size())}
}

type contextReader struct {
	ctx context.Context
	r   io.Reader
}

func (c *contextReader) Read(p []byte) (int, error) {
	if err := c.ctx.Err(); err != nil {
		return 0, err
	}
	return c.r.Read(p)
}

// spooled is content that the comparison has buffered in memory or in a temporary file, such as decompressed data. It
// must be closed.
type spooled struct {
	Blob
	file *os.File
}

func (s *spooled) Close() error {
	if s.file == nil {
		return nil
	}
	return s.file.Close()
}

// spool reads r to its end and subtracts its bytes from the limit. The temporary file is unlinked
// immediately, so a crash leaves nothing.
func (s *session) spool(r io.Reader) (*spooled, error) {
	limited := &io.LimitedReader{R: &contextReader{s.ctx, r}, N: s.bytes + 1}
	defer func() { s.bytes = max(0, limited.N-1) }() // bytes before an error count too
	var head bytes.Buffer
	_, err := io.CopyN(&head, limited, spoolMemoryBytes)
	out := &spooled{}
	switch {
	case err == io.EOF:
		out.Blob = bytes.NewReader(head.Bytes())
		err = nil
	case err != nil:
		return nil, err
	default:
		if out.file, err = os.CreateTemp("", "gavel-diff-*"); err != nil {
			return nil, fmt.Errorf("storing decompressed content: %w", err)
		}
		if err = os.Remove(out.file.Name()); err == nil {
			var n int64
			n, err = io.Copy(out.file, io.MultiReader(bytes.NewReader(head.Bytes()), limited))
			out.Blob = io.NewSectionReader(out.file, 0, n)
		}
	}
	if err == nil && limited.N <= 0 {
		err = fmt.Errorf("%w: the decompressed data exceeds the limit of %d bytes", errBound, maxDecompressedBytes)
	}
	if err != nil {
		return nil, errors.Join(err, out.Close())
	}
	return out, nil
}

// readAll reads a blob of at most limit bytes whole.
func (s *session) readAll(b Blob, limit int64) ([]byte, error) {
	if b.Size() > limit {
		return nil, fmt.Errorf("%w: the content has %d bytes, but the limit is %d", errBound, b.Size(), limit)
	}
	return s.slice(b, 0, b.Size())
}

// slice reads up to n bytes at offset; fewer where the blob ends.
func (s *session) slice(b Blob, offset, n int64) ([]byte, error) {
	if err := s.ctx.Err(); err != nil {
		return nil, err
	}
	if offset < 0 || offset >= b.Size() || n <= 0 {
		return nil, nil
	}
	out := make([]byte, min(n, b.Size()-offset))
	if _, err := io.ReadFull(io.NewSectionReader(b, offset, int64(len(out))), out); err != nil {
		return nil, fmt.Errorf("reading %d bytes at %d: %w", len(out), offset, err)
	}
	return out, nil
}
