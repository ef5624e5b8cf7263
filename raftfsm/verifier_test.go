package raftfsm

import (
	"crypto/ecdh"
	"crypto/hpke"
	"crypto/rand"
	"testing"

	"gavel/raftfsm/beacon"
)

// groupOfOne returns a group with one member, and its share.
func groupOfOne(t *testing.T) (*beacon.Group, beacon.Share) {
	t.Helper()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	c := beacon.Ceremony{Round: 1, Members: 1}
	key, err := hpke.DHKEM(ecdh.X25519()).GenerateKey()
	check(err)
	dealing, err := beacon.NewDealing(rand.Reader, c, 1)
	check(err)
	deal, err := dealing.Deal([]hpke.PublicKey{key.PublicKey()})
	check(err)
	group, err := beacon.Assemble(c, []*beacon.Deal{deal})
	check(err)
	secret, err := beacon.OpenShare(c, deal, 1, key)
	check(err)
	share, err := beacon.CombineShares(1, []beacon.Secret{secret}, group.Shares[0])
	check(err)
	return group, share
}

// Only the very signature that this process has combined is not verified again.
func TestOnlyCombinedBeaconsAreKnown(t *testing.T) {
	f := new(FSM)
	check := cryptography{&f.known}.beacon
	group, share := groupOfOne(t)
	other, _ := groupOfOne(t)
	msg, wrong := []byte("draw"), share.Sign([]byte("other"))
	if _, err := f.Combine(group, msg, []beacon.Partial{wrong}); err == nil || len(f.known.last) > 0 {
		t.Fatalf("a signature that did not combine (%v) is known", err)
	}
	sig, err := f.Combine(group, msg, []beacon.Partial{share.Sign(msg)})
	if err != nil || !f.known.has(provenBeacon{group.Key, string(msg), sig}) || check(group.Key, msg, sig) != nil {
		t.Errorf("a signature that was combined (%v) is not known", err)
	}
	if check(other.Key, msg, sig) == nil || check(group.Key, []byte("other"), sig) == nil || check(group.Key, msg, wrong.Sig) == nil {
		t.Error("a known signature counts for another key or message, or another for it")
	}
}
