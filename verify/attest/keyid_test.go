package attest

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"testing"

	"github.com/secure-systems-lab/go-securesystemslib/dsse"
)

func TestPayloadAndKeyIDAreThoseOfDSSE(t *testing.T) {
	edwards, _, _ := ed25519.GenerateKey(rand.Reader)
	nist, _ := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	for _, pub := range []crypto.PublicKey{edwards, nist.Public()} {
		want, _ := dsse.SHA256KeyID(pub)
		if got, err := sshKeyID(pub); err != nil || got != want {
			t.Errorf("%T: %s, %v, want %s", pub, got, err, want)
		}
	}
	for _, statement := range []string{"", "{} %d\n\x00"} {
		if got, want := Payload([]byte(statement)), dsse.PAE(payloadType, []byte(statement)); !bytes.Equal(got, want) {
			t.Errorf("%q, want %q", got, want)
		}
	}
}
