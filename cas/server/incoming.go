package server

import (
	"errors"
	"io"

	bspb "google.golang.org/genproto/googleapis/bytestream"

	"gavel/cas/grpctuning"
)

// incoming reads the data in the messages of one upload stream, without decompressing it.
type incoming struct {
	stream   bspb.ByteStream_WriteServer
	messages grpctuning.Receiver
	name     string
	data     []byte // received and not yet read; valid until the next message comes
	offset   int64  // of the next message: where the stream began, and the bytes received since
	end      error  // why nothing follows data; io.EOF if the client has finished the write
}

// errPaused says that the client closed the stream before the end of the blob, and may resume later.
var errPaused = errors.New("the stream ended before the upload was complete")

// errInterrupted marks an error that the upload stream's Recv returned.
var errInterrupted = errors.New("upload interrupted")

// next returns the unread data, or else the data of the next message. The last data is returned together with the error
// that ended the stream.
func (in *incoming) next() ([]byte, error) {
	in.fill()
	data := in.data
	in.data = nil
	return data, in.end
}

// Read implements io.Reader.
func (in *incoming) Read(to []byte) (int, error) {
	in.fill()
	if len(in.data) == 0 {
		return 0, in.end
	}
	n := copy(to, in.data)
	in.data = in.data[n:]
	return n, nil
}

// gather receives messages until at least n bytes are unread, or the stream has ended.
func (in *incoming) gather(n int) {
	var all []byte
	for len(all) < n && (len(in.data) > 0 || in.end == nil) {
		data, _ := in.next() // end keeps the error
		all = append(all, data...)
	}
	in.data = all
}

// fill receives messages until some data is unread, or the stream has ended.
func (in *incoming) fill() {
	for len(in.data) == 0 && in.end == nil {
		switch m, err := in.messages.Write(in.stream); {
		case err == io.EOF:
			in.end = errPaused
		case err != nil:
			in.end = errors.Join(errInterrupted, err)
		case m.ResourceName != "" && m.ResourceName != in.name:
			in.end = invalid("the resource name must not change within a stream")
		case m.WriteOffset != in.offset:
			in.end = invalid("write offset %d, want %d", m.WriteOffset, in.offset)
		default:
			in.take(m)
		}
	}
}

func (in *incoming) take(m *bspb.WriteRequest) {
	in.data, in.offset = m.Data, m.WriteOffset+int64(len(m.Data))
	if m.FinishWrite {
		in.end = io.EOF
	}
}
