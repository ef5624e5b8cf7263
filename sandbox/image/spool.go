package image

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/opencontainers/go-digest"

	"gavel/sandbox"
)

// spooled is a temporary file with uncompressed content.
type spooled struct {
	path   string
	digest digest.Digest
	size   int64
}

func (s spooled) layer() sandbox.Layer {
	return sandbox.Layer{DiffID: s.digest, Size: s.size, Open: func(context.Context) (io.ReadCloser, error) { return os.Open(s.path) }}
}

// input wraps the reader whose data is written to a temporary file. It remembers a read error, because such an error is
// not the image's fault.
type input struct {
	ctx   context.Context
	inner io.Reader
	err   error
}

func (i *input) Read(p []byte) (int, error) {
	if err := i.ctx.Err(); err != nil {
		i.err = err
		return 0, err
	}
	n, err := i.inner.Read(p)
	if err != nil && err != io.EOF {
		i.err = err
	}
	return n, err
}

// spool decompresses `from` into a temporary file, up to the given size limit. It reads `from` to its end.
func (r *reader) spool(ctx context.Context, from io.Reader, maximum int64) (s spooled, err error) {
	in := &input{ctx: ctx, inner: from}
	defer func() {
		if in.err != nil {
			err = in.err
		}
	}()
	unpacked, err := decompress(in)
	if err != nil {
		return spooled{}, refuse("the compressed data is damaged: %v; create or download the image again", err)
	}
	defer unpacked.Close()
	s, err = r.writeTemp(func(w io.Writer) error {
		n, err := io.Copy(w, io.LimitReader(unpacked, maximum+1))
		var full *os.PathError
		switch {
		case errors.As(err, &full) && in.err == nil:
			return err // an error of the temporary file
		case err != nil:
			return refuse("the compressed data is damaged: %v; create or download the image again", err)
		case n > maximum:
			return refuse("the decompressed data exceeds the limit of %d bytes", maximum)
		}
		_, err = io.Copy(io.Discard, in)
		return err
	})
	return s, err
}

// writeTemp calls write with a new temporary file, and returns the file's path, digest and size.
func (r *reader) writeTemp(write func(io.Writer) error) (s spooled, err error) {
	f, err := os.CreateTemp(r.source.temp, "layer-")
	if err != nil {
		return spooled{}, fmt.Errorf("creating a temporary file: %w", err)
	}
	digester := digest.SHA256.Digester()
	counter := &counter{}
	err = write(io.MultiWriter(f, digester.Hash(), counter))
	if err := errors.Join(err, f.Close()); err != nil {
		return spooled{}, errors.Join(err, os.Remove(f.Name()))
	}
	return spooled{f.Name(), digester.Digest(), counter.bytes}, nil
}

type counter struct{ bytes int64 }

func (c *counter) Write(p []byte) (int, error) {
	c.bytes += int64(len(p))
	return len(p), nil
}

// readFull fills p, or as much of it as r has.
func readFull(r io.Reader, p []byte) (int, error) {
	n, err := io.ReadFull(r, p)
	if err == io.EOF || err == io.ErrUnexpectedEOF {
		err = nil
	}
	return n, err
}
