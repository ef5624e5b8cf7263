package attest

import (
	"bytes"
	"encoding/base64"
	"testing"

	"google.golang.org/protobuf/proto"
)

// FuzzLargeBundle compares the reader of large bundles with protojson. The input stands around a long payload.
func FuzzLargeBundle(f *testing.F) {
	const before = `{"mediaType":"` + mediaType + `","verificationMaterial":{"publicKey":{}},"dsseEnvelope":{"payload"`
	const after = `","payloadType":"` + payloadType + `","signatures":[{}]}}`
	for _, end := range []string{"", "+/8=", "-_8", "+-==", "\n", `","payload":"`} {
		f.Add(before+`:"`, end+after)
	}
	f.Add(before+" :\n\"", after+" \n")
	long := base64.StdEncoding.EncodeToString(make([]byte, 3*maxFrameBytes/4))
	f.Fuzz(func(t *testing.T, before, after string) {
		raw := []byte(before + long + after)
		got, err := parseBundle(raw)
		want, wrong := parseSmall(raw)
		if err == nil && (wrong != nil || !proto.Equal(got, want)) {
			t.Fatalf("protojson reads another bundle: %v", wrong)
		} else if err != nil && wrong == nil && len(want.GetDsseEnvelope().Payload) >= 3*maxFrameBytes/4 && !bytes.Contains(raw, []byte(`\`)) {
			t.Fatalf("protojson reads the bundle: %v", err)
		}
	})
}
