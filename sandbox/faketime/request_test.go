package faketime

import (
	"bytes"
	"reflect"
	"testing"

	"golang.org/x/sys/unix"
	"pgregory.net/rapid"
)

func TestRequestComesBack(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		o := launchRequest{
			program: rapid.String().Draw(t, "program"),
			argv:    rapid.SliceOfN(rapid.String(), 1, 9).Draw(t, "argv"),
			env:     rapid.SliceOfN(rapid.String(), 0, 9).Draw(t, "env"),
			filter: rapid.SliceOfN(rapid.Custom(func(t *rapid.T) unix.SockFilter {
				return unix.SockFilter{Code: rapid.Uint16().Draw(t, "code"), Jt: rapid.Byte().Draw(t, "jt"), Jf: rapid.Byte().Draw(t, "jf"), K: rapid.Uint32().Draw(t, "k")}
			}), 0, 9).Draw(t, "filter"),
		}
		got, err := decodeRequest(o.append(nil)[4:])
		if err != nil || !reflect.DeepEqual(got, o) {
			t.Fatalf("%+v, %v; want %+v", got, err, o)
		}
	})
}

func sampleRequest() []byte {
	return launchRequest{"/bin/sh", []string{"sh", ""}, []string{"A=1"}, refusing(1)}.append(nil)[4:]
}

func TestTruncatedRequestsAreRefused(t *testing.T) {
	whole := sampleRequest()
	for n := range whole {
		if _, err := decodeRequest(whole[:n]); err == nil {
			t.Errorf("the first %d of %d bytes decode", n, len(whole))
		}
	}
	if _, err := decodeRequest(append(whole, 0)); err == nil {
		t.Error("a byte too many decodes")
	}
	if _, err := decodeRequest((launchRequest{program: "x"}).append(nil)[4:]); err == nil {
		t.Error("a request without a name decodes")
	}
}

func FuzzDecodeOrder(f *testing.F) {
	f.Add(sampleRequest())
	f.Add([]byte{0xff, 0xff, 0xff, 0xff})
	f.Fuzz(func(t *testing.T, b []byte) {
		if o, err := decodeRequest(b); err == nil && !bytes.Equal(o.append(nil)[4:], b) {
			t.Errorf("%x decodes and encodes to %x", b, o.append(nil)[4:])
		}
	})
}
