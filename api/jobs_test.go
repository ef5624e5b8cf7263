package api

import (
	"crypto/ed25519"
	"crypto/x509"
	"errors"
	"strings"
	"testing"

	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

func TestOneCoordinatorCannotConfirmAReservation(t *testing.T) {
	members, msg := map[[32]byte][]byte{}, []byte("reserved")
	var v [4][]byte // the last is a stranger's
	for i := range v {
		public, private, _ := ed25519.GenerateKey(nil)
		der, _ := x509.MarshalPKIXPublicKey(public)
		v[i] = wire.Encode(&build.Vouch{Coordinator: build.AccountID(der), Signature: ed25519.Sign(private, msg)})
		if i < 3 {
			members[build.AccountID(der)] = der
		}
	}
	if err := signedByMajority(members, msg, v[:2]); err != nil {
		t.Error(err)
	}
	if signedByMajority(members, msg, [][]byte{v[0], v[0], v[3], nil}) == nil || signedByMajority(members, []byte("other"), v[:]) == nil || signedByMajority(nil, msg, v[:]) == nil {
		t.Error("a reservation counts without a majority")
	}
}

// With the issuer down, gavel ci login said that more than half of the coordinators must run.
func TestUnreachableIssuerIsNotBlamedOnCoordinators(t *testing.T) {
	answer := IssuerError(errors.New("no keys"))
	said := (&unservedError{last: answer}).Error()
	if !retryable(answer) || !strings.Contains(said, "no keys") || strings.Contains(said, "must run") {
		t.Errorf("tried elsewhere: %v; %s", retryable(answer), said)
	}
}
