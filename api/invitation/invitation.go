// Package invitation creates and parses invitations: the texts that let a machine join a farm, as a coordinator or as a
// worker. It never contacts a farm. An invitation contains a secret, the seed of a one-time key, which never appears in
// an error or in a proof.
package invitation

import (
	"bytes"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"strings"

	"gavel/internal/base/lazyregexp"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// prefix begins every invitation. Its number is the version of the format that follows.
const prefix = "gavelinvite1_"

const (
	maxAddresses    = 64  // several for each of nine coordinators
	maxAddressBytes = 300 // a host name and a port
	sumBytes        = 4
)

// ErrMistyped says that an invitation was mistyped or cut off.
var ErrMistyped = errors.New("the invitation is not intact: some of its characters are missing or wrong. Copy the whole line from `gavel cluster invite` again")

// Invitation is the admin's signed permission to join a farm, together with the addresses and the one-time key that its
// holder needs.
type Invitation struct {
	build.JoinInvitation
	// Addresses lists the coordinators, as HOST:PORT. The addresses are not signed, so the holder checks that the cluster
	// that answers has the id Cluster.
	Addresses []string
	// Recovery is the id of the farm's newest disaster recovery, or zero. The invited machine accepts that recovery.
	Recovery build.ID

	seed [ed25519.SeedSize]byte
}

// New creates an invitation. It generates a one-time key, puts the public half into the statement, and calls
// signAsAdmin to sign the statement.
func New(statement build.JoinInvitation, addresses []string, signAsAdmin func(msg []byte) ([]byte, error)) (*Invitation, error) {
	if len(addresses) == 0 || len(addresses) > maxAddresses {
		return nil, fmt.Errorf("the invitation has %d addresses, want 1 to %d", len(addresses), maxAddresses)
	}
	for _, a := range addresses {
		if len(a) > maxAddressBytes {
			return nil, fmt.Errorf("an address has %d bytes, but at most %d are allowed", len(a), maxAddressBytes)
		}
	}
	if len(statement.Operator) > build.MaxNameBytes || len(statement.Pool) > build.MaxNameBytes {
		return nil, fmt.Errorf("operator and pool names may have at most %d bytes", build.MaxNameBytes)
	}
	v := &Invitation{JoinInvitation: statement, Addresses: addresses}
	rand.Read(v.seed[:])
	var err error
	if v.Key, err = v.public(); err != nil {
		return nil, err
	}
	if v.Signature, err = signAsAdmin(v.SigningBytes()); err != nil {
		return nil, fmt.Errorf("signing the invitation: %w", err)
	}
	return v, nil
}

func (v *Invitation) public() ([]byte, error) {
	return x509.MarshalPKIXPublicKey(ed25519.NewKeyFromSeed(v.seed[:]).Public())
}

// Proof returns the proof that the account `newcomer` holds this invitation: a signature of the account's id by the
// one-time key.
func (v *Invitation) Proof(newcomer build.ID) build.InvitationProof {
	return build.InvitationProof{Invitation: v.JoinInvitation, Acceptance: ed25519.Sign(ed25519.NewKeyFromSeed(v.seed[:]), v.AcceptanceBytes(newcomer))}
}

// body is the part of an invitation that its text encodes. It omits the one-time key's public half, which can be
// derived from the seed.
type body struct{ v *Invitation }

// Code encodes or decodes the body in the canonical wire format.
func (b body) Code(c *wire.Coder) {
	b.v.JoinInvitation.Code(c)
	c.Strings(&b.v.Addresses, maxAddresses, maxAddressBytes)
	c.Bytes32(&b.v.seed)
	if c.More(b.v.Recovery != build.ID{}) {
		c.Bytes32(&b.v.Recovery)
		if b.v.Recovery == (build.ID{}) {
			c.Refuse("an empty recovery must be omitted")
		}
	}
}

// Text returns the invitation as one word that needs no shell quoting. The text is secret.
func (v *Invitation) Text() string {
	short := *v
	short.Key = nil
	raw := wire.Encode(body{&short})
	return prefix + base64.RawURLEncoding.EncodeToString(append(raw, checksum(raw)...))
}

// Command returns the command line that the invited machine runs to join. The line is secret.
func (v *Invitation) Command() string { return joinCommand(v.Role) + " " + v.Text() }

func joinCommand(role escrow.Role) string {
	if role == escrow.Worker {
		return "gavel worker join"
	}
	return "gavel cluster join"
}

// checksum returns the checksum of an encoded invitation. It detects typing and copying mistakes, but not deliberate
// changes.
func checksum(raw []byte) []byte {
	sum := sha256.Sum256(append([]byte(prefix), raw...))
	return sum[:sumBytes]
}

// Parse reads an invitation for a role. White space and quotes around it, and line breaks in it, are
// ignored. Only the farm can tell whether the invitation is used or has expired.
func Parse(text string, role escrow.Role) (*Invitation, error) {
	encoded, ok := strings.CutPrefix(strings.Trim(strings.Join(strings.Fields(text), ""), `"'`), prefix)
	raw, err := base64.RawURLEncoding.Strict().DecodeString(encoded)
	end := len(raw) - sumBytes
	if !ok || err != nil || end < 0 || !bytes.Equal(raw[end:], checksum(raw[:end])) {
		return nil, ErrMistyped
	}
	v := &Invitation{}
	if wire.Decode(raw[:end], body{v}) != nil || len(v.Key) != 0 || len(v.Addresses) == 0 {
		return nil, ErrMistyped
	}
	if v.Role != role {
		return nil, fmt.Errorf("the invitation is for a %v, not for a %v: use it with `%s`", v.Role, role, joinCommand(v.Role))
	}
	v.Key, err = v.public()
	return v, err
}

var texts = lazyregexp.New(`(?i)` + prefix + `[A-Za-z0-9_=-]*`)

// Hide redacts all invitations in text, so that the text is safe to show.
func Hide(text string) string { return texts.ReplaceAllLiteralString(text, prefix+"…") }
