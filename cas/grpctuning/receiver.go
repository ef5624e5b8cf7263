package grpctuning

import (
	bspb "google.golang.org/genproto/googleapis/bytestream"
	"google.golang.org/grpc/encoding"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
)

// Stream is either end of a gRPC stream.
type Stream interface{ RecvMsg(m any) error }

// Receiver receives the messages of a ByteStream into one buffer, so their data is valid only until its next
// call. The zero value is ready.
type Receiver struct{ buffer *[]byte }

// Read returns the data of a download's next message.
func (r *Receiver) Read(from Stream) ([]byte, error) {
	var m bspb.ReadResponse
	err := from.RecvMsg(&borrowingMessage{&m, &m.Data, r})
	return m.Data, err
}

// Write returns the next message of an upload.
func (r *Receiver) Write(from Stream) (*bspb.WriteRequest, error) {
	m := new(bspb.WriteRequest)
	if err := from.RecvMsg(&borrowingMessage{m, &m.Data, r}); err != nil {
		return nil, err
	}
	return m, nil
}

// Release returns the Receiver's buffer to the pool. Without the call, the buffer is garbage collected.
func (r *Receiver) Release() {
	if r.buffer != nil {
		pool.Put(r.buffer)
		r.buffer = nil
	}
}

// dataField is the protobuf field number of `data`, in both ReadResponse and WriteRequest.
const dataField = 10

// borrowingMessage wraps a message whose data field may point into a Receiver's buffer. Other codecs treat it as the plain
// message.
type borrowingMessage struct {
	proto.Message
	data *[]byte
	from *Receiver
}

// codec is gRPC's protobuf codec, extended to decode a borrowingMessage into its Receiver's buffer.
type codec struct{ encoding.CodecV2 }

func (c codec) Unmarshal(parts mem.BufferSlice, to any) error {
	m, ok := to.(*borrowingMessage)
	if !ok {
		return c.CodecV2.Unmarshal(parts, to)
	}
	m.from.Release()
	m.from.buffer = pool.Get(parts.Len())
	raw := *m.from.buffer
	parts.CopyTo(raw)
	var data, others []byte
	for len(raw) > 0 {
		number, kind, tag := protowire.ConsumeTag(raw)
		if tag < 0 {
			return protowire.ParseError(tag)
		}
		value := protowire.ConsumeFieldValue(number, kind, raw[tag:])
		if value < 0 {
			return protowire.ParseError(value)
		}
		if number == dataField && kind == protowire.BytesType {
			data, _ = protowire.ConsumeBytes(raw[tag:])
		} else {
			others = append(others, raw[:tag+value]...)
		}
		raw = raw[tag+value:]
	}
	err := proto.Unmarshal(others, m.Message)
	*m.data = data[:len(data):len(data)]
	return err
}
