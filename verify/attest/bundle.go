package attest

import (
	"bytes"
	"crypto"
	"encoding/base64"
	"fmt"

	bundlepb "github.com/sigstore/protobuf-specs/gen/pb-go/bundle/v1"
	commonpb "github.com/sigstore/protobuf-specs/gen/pb-go/common/v1"
	dssepb "github.com/sigstore/protobuf-specs/gen/pb-go/dsse"
	"github.com/sigstore/sigstore/pkg/signature"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"gavel/verify/keys"
)

const (
	// mediaType is the media type of the bundles that this package writes.
	mediaType = "application/vnd.dev.sigstore.bundle.v0.3+json"
	// payloadType is the DSSE payload type of an in-toto statement.
	payloadType = "application/vnd.in-toto+json"
)

// olderMediaTypes are the media types of older bundles. sigstore_bundle.proto says that clients should accept them.
// A DSSE envelope signed with a plain key has the same format in all these versions.
var olderMediaTypes = []string{
	"application/vnd.dev.sigstore.bundle+json;version=0.1",
	"application/vnd.dev.sigstore.bundle+json;version=0.2",
	"application/vnd.dev.sigstore.bundle+json;version=0.3",
}

// Payload returns the bytes that are signed for a statement: DSSE's pre-authentication encoding.
func Payload(statement []byte) []byte {
	return append(fmt.Appendf(nil, "DSSEv1 %d %s %d ", len(payloadType), payloadType, len(statement)), statement...)
}

// Sign signs a statement's Payload: pure Ed25519, or ECDSA P-256 over SHA-256.
func Sign(statement []byte, signer signature.Signer) ([]byte, error) {
	sig, err := signer.SignMessage(bytes.NewReader(Payload(statement)))
	if err != nil {
		return nil, fmt.Errorf("signing statement: %w", err)
	}
	return sig, nil
}

// Assemble returns a Sigstore bundle v0.3 with statement and signature, in RFC 8785 JSON. Equal inputs
// give equal bytes. Assemble refuses a signature that does not verify. The public key hint is the key id
// in base64, as cosign writes it.
func Assemble(statement, sig []byte, pub crypto.PublicKey) ([]byte, error) {
	b, err := newBundle(statement, sig, pub)
	if err != nil {
		return nil, fmt.Errorf("assembling bundle: %w", err)
	}
	return canonicalProto(b)
}

func newBundle(statement, sig []byte, pub crypto.PublicKey) (*bundlepb.Bundle, error) {
	pkix, err := keys.PKIX(pub)
	if err != nil {
		return nil, err
	}
	if err := keys.Verify(pkix, Payload(statement), sig); err != nil {
		return nil, err
	}
	id := keys.ID(pkix)
	// The signature's key id field stays empty. The Sigstore specification allows a copy of the public key hint there, but
	// Gavel releases up to commit c321ea6 refuse such a bundle.
	return &bundlepb.Bundle{
		MediaType: mediaType,
		VerificationMaterial: &bundlepb.VerificationMaterial{Content: &bundlepb.VerificationMaterial_PublicKey{
			PublicKey: &commonpb.PublicKeyIdentifier{Hint: base64.StdEncoding.EncodeToString(id[:])},
		}},
		Content: &bundlepb.Bundle_DsseEnvelope{DsseEnvelope: &dssepb.Envelope{
			Payload: statement, PayloadType: payloadType, Signatures: []*dssepb.Signature{{Sig: sig}},
		}},
	}, nil
}

// canonicalProto returns a message in RFC 8785 JSON. protojson alone does not suffice: it
// deliberately varies its spaces between builds of the program.
func canonicalProto(m proto.Message) ([]byte, error) {
	plain, err := protojson.Marshal(m)
	if err != nil {
		return nil, fmt.Errorf("encoding JSON: %w", err)
	}
	return canonicalize(plain)
}
