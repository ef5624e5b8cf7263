package frontend

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"encoding/binary"
	"io"

	"golang.org/x/sync/semaphore"
	"google.golang.org/grpc/mem"

	"gavel/api"
)

const (
	// Every stream may buffer smallEventBytes of an event. Only largeEventsAtOnce streams at a time may buffer more, up to
	// api.MaxMessageBytes.
	smallEventBytes   = 64 << 10
	largeEventsAtOnce = 16
)

// rawStream reads the bytes of one call directly from gRPC's transport. gRPC has one size limit for all methods, and ends a call whose
// message exceeds it. With rawStream one method can skip a message of any size, while the other methods keep the limit.
type rawStream interface {
	Read(n int) (mem.BufferSlice, error)
}

// frame reads one message of a rawStream, piece by piece.
type frame struct {
	from rawStream
	left int64
	err  error // the stream's last error
}

// Read implements io.Reader.
func (f *frame) Read(to []byte) (int, error) {
	if f.left == 0 || f.err != nil {
		return 0, cmp.Or(f.err, io.EOF)
	}
	var piece mem.BufferSlice
	if piece, f.err = f.from.Read(int(min(f.left, int64(len(to))))); f.err == io.EOF {
		f.err = io.ErrUnexpectedEOF
	}
	defer piece.Free()
	f.left -= int64(piece.Len())
	return piece.CopyTo(to), f.err
}

// nextEvent reads a stream's next message and passes it to the callback `take`. It cuts the message off after smallEventBytes, or after
// api.MaxMessageBytes if the semaphore `large` has a free slot. The error is io.EOF after the last message.
func nextEvent(from rawStream, large *semaphore.Weighted, take func(request []byte, whole bool)) error {
	prefix, err := from.Read(5) // gRPC's header: a compression flag and the message's length
	if err != nil {
		return err
	}
	header := prefix.Materialize()
	prefix.Free()
	f := &frame{from: from, left: int64(binary.BigEndian.Uint32(header[1:]))}
	var plain io.Reader = f
	if header[0] != 0 { // compressed, and so gzip: gRPC has already refused any other compression
		plain, err = gzip.NewReader(f)
	}
	var kept bytes.Buffer
	if err == nil {
		_, err = io.CopyN(&kept, plain, smallEventBytes)
	}
	if err == nil && large.TryAcquire(1) {
		defer large.Release(1)
		_, err = io.CopyN(&kept, plain, api.MaxMessageBytes-smallEventBytes)
	}
	whole := err == io.EOF || header[0] == 0 && f.left == 0
	if _, err := io.Copy(io.Discard, f); err != nil {
		return err
	}
	take(kept.Bytes(), whole)
	return nil
}
