package client

import (
	"bytes"
	"context"
	"testing"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/grpc"

	"gavel/cas"
)

// promising is a connection on which compression is announced, once, by a newer server than
// those that do the work.
type promising struct {
	grpc.ClientConnInterface
	asked int
}

func (p *promising) Invoke(ctx context.Context, method string, q, a any, o ...grpc.CallOption) error {
	if method != repb.Capabilities_GetCapabilities_FullMethodName {
		return p.ClientConnInterface.Invoke(ctx, method, q, a, o...)
	}
	p.asked++
	a.(*repb.ServerCapabilities).CacheCapabilities = &repb.CacheCapabilities{SupportedCompressors: []repb.Compressor_Value{repb.Compressor_ZSTD}}
	return nil
}

// An old server gets and sends blobs as they are, whether it says that it does not compress
// or another said that it does.
func TestOldServersGetPlainStreams(t *testing.T) {
	for _, announced := range []bool{false, true} {
		f := &fake{}
		conn := f.connect(t)
		p := &promising{ClientConnInterface: conn}
		if announced {
			conn = p
		}
		c, err := New([]grpc.ClientConnInterface{conn}, atOnce)
		if err != nil {
			t.Fatal(err)
		}
		for range 2 {
			content := append(make([]byte, 3<<20), byte(p.asked))
			d := cas.Of(content)
			if err := c.Put(t.Context(), d, bytes.NewReader(content)); err != nil {
				t.Fatalf("announced %v: %v", announced, err)
			}
			c.offers.Clear()
			if got, err := read(t.Context(), c, d); err != nil || !bytes.Equal(got, content) {
				t.Fatalf("announced %v: read %d bytes, %v", announced, len(got), err)
			}
		}
		if f.sent != 2*(3<<20+1) || announced != (p.asked > 0) {
			t.Errorf("announced %v: the server took %d bytes, and was asked %d times", announced, f.sent, p.asked)
		}
	}
}

// A stream in zstd breaks off inside a frame. The next one begins behind the last byte that was decoded.
func TestBrokenZstdDownloadsContinue(t *testing.T) {
	f := &fake{zstd: true, cut: 700_000}
	c, err := New([]grpc.ClientConnInterface{&promising{ClientConnInterface: f.connect(t)}}, atOnce)
	if err != nil {
		t.Fatal(err)
	}
	content := append(make([]byte, 10<<20), randomBytes(2_000_000)...)
	d := cas.Of(content)
	f.blobs[d.Hash] = content
	if got, err := read(t.Context(), c, d); err != nil || !bytes.Equal(got, content) || f.calls < 3 || f.calls > 4 {
		t.Errorf("read %d bytes in %d calls, %v", len(got), f.calls, err)
	}
}
