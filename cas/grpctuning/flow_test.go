package grpctuning

import (
	"bytes"
	"testing"

	bspb "google.golang.org/genproto/googleapis/bytestream"
	"google.golang.org/grpc/encoding"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/proto"
)

// arrives is a stream whose every message is raw, in two parts.
type arrives struct {
	codec encoding.CodecV2
	raw   []byte
}

func (a arrives) RecvMsg(m any) error {
	return a.codec.Unmarshal(mem.BufferSlice{mem.SliceBuffer(a.raw[:len(a.raw)/2]), mem.SliceBuffer(a.raw[len(a.raw)/2:])}, m)
}

// A Receiver reads any bytes as Protocol Buffers do, with this package's codec and with gRPC's.
func FuzzReceiver(f *testing.F) {
	for _, m := range []proto.Message{
		&bspb.WriteRequest{ResourceName: "name", WriteOffset: 7, FinishWrite: true, Data: bytes.Repeat([]byte("data"), 100)},
		&bspb.ReadResponse{Data: []byte("data")},
		&bspb.ReadResponse{},
	} {
		raw, err := proto.Marshal(m)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(raw)
		f.Add(raw[:len(raw)/2])
		f.Add(append(raw, 0x52, 1, 'x', 0x50, 5)) // the data again, and as a number
	}
	theirs := encoding.GetCodecV2("proto")
	f.Fuzz(func(t *testing.T, raw []byte) {
		for _, c := range []encoding.CodecV2{codec{theirs}, theirs} {
			var r Receiver
			var write bspb.WriteRequest
			got, err := r.Write(arrives{c, raw})
			if refused := proto.Unmarshal(raw, &write); (err == nil) != (refused == nil) || err == nil && !proto.Equal(got, &write) {
				t.Errorf("an upload's message is %v, %v; want %v, %v", got, err, &write, refused)
			}
			var read bspb.ReadResponse
			data, err := r.Read(arrives{c, raw})
			if refused := proto.Unmarshal(raw, &read); (err == nil) != (refused == nil) || err == nil && !bytes.Equal(data, read.Data) {
				t.Errorf("a download's data is %q, %v; want %q, %v", data, err, read.Data, refused)
			}
			r.Release()
		}
	})
}

// gRPC also puts back buffers that it has cut short, and those that it has not got from here.
func TestBuffersHaveTheLengthAskedFor(t *testing.T) {
	var p buffers
	lengths := []int{0, 1, 255, 256, 257, 1000, 1024, 1<<largest - 1, 1 << largest, 1<<largest + 1}
	for _, n := range lengths {
		foreign := make([]byte, n/2, n)
		p.Put(&foreign)
	}
	for range 2 {
		for _, n := range lengths {
			b := p.Get(n)
			if len(*b) != n || cap(*b) > max(4*n, 2<<smallest) {
				t.Errorf("asked for %d bytes, got %d of %d", n, len(*b), cap(*b))
			}
			*b = (*b)[:0]
			p.Put(b)
		}
	}
}
