package raftfsm

import (
	"crypto/ecdh"
	"crypto/hpke"
	"crypto/rand"
	"fmt"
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

// Only the very signature that this process has verified is not verified again.
func TestOnlyVerifiedBeaconsAreKnown(t *testing.T) {
	f := new(FSM)
	check := cryptography{&f.known}.beacon
	group, share := groupOfOne(t)
	other, _ := groupOfOne(t)
	msg, wrong := []byte("draw"), share.Sign([]byte("other"))
	sig := share.Sign(msg).Sig
	if err := f.VerifyBeacons(group.Key, [][]byte{msg, msg}, []beacon.Signature{sig, wrong.Sig}); err == nil || len(f.known.newer) > 0 {
		t.Fatalf("a signature of a batch that failed (%v) is known", err)
	}
	err := f.VerifyBeacons(group.Key, [][]byte{msg}, []beacon.Signature{sig})
	if err != nil || !f.known.has(byGroup, group.Key[:], msg, sig[:]) || check(group.Key, msg, sig) != nil {
		t.Errorf("a signature that was verified (%v) is not known", err)
	}
	if check(other.Key, msg, sig) == nil || check(group.Key, []byte("other"), sig) == nil || check(group.Key, msg, wrong.Sig) == nil {
		t.Error("a known signature counts for another key or message, or another for it")
	}
}

// A batch leaves out the known signatures, and verifies all others.
func TestBatchVerifiesUnknownBeacons(t *testing.T) {
	f := new(FSM)
	batch := cryptography{&f.known}.beacons
	group, share := groupOfOne(t)
	msgs := [][]byte{[]byte("a"), []byte("b"), []byte("c")}
	var sigs []beacon.Signature
	for _, msg := range msgs {
		sigs = append(sigs, share.Sign(msg).Sig)
	}
	for known := range msgs {
		check(t, batch(group.Key, msgs, sigs))
		check(t, f.VerifyBeacons(group.Key, msgs[known:known+1], sigs[known:known+1]))
		for i := range sigs {
			forged := append([]beacon.Signature(nil), sigs...)
			forged[i] = sigs[(i+1)%len(sigs)]
			if batch(group.Key, msgs, forged) == nil {
				t.Errorf("%d signatures are known, and a batch passes with a forgery at %d", known+1, i)
			}
		}
	}
	sigs[0] = beacon.Signature{1} // passes only if the batch leaves it out
	f.known.add(byGroup, group.Key[:], msgs[0], sigs[0][:])
	check(t, batch(group.Key, msgs, sigs))
}

func TestOnlyVerifiedSignaturesAreKnown(t *testing.T) {
	f := new(FSM)
	verify := cryptography{&f.known}.signature
	signer, sign := key(t, "worker-0")
	other, signOther := key(t, "worker-1")
	msg := []byte("command")
	sig, forged := sign(msg), signOther(msg)
	if f.VerifySignature(signer, msg, forged) == nil || verify(signer, msg, forged) == nil {
		t.Error("a forgery passes")
	}
	check(t, f.VerifySignature(signer, msg, sig))
	if !f.known.has(byAccount, signer, msg, sig) || f.known.has(byGroup, signer, msg, sig) {
		t.Error("a verified signature is not known, or is known as the group's")
	}
	if verify(other, msg, sig) == nil || verify(signer, []byte("other"), sig) == nil || verify(signer, msg, forged) == nil {
		t.Error("a known signature counts for another key or message, or another for it")
	}
	for i := range 2 * minKnownSignatures {
		if i <= minKnownSignatures && !f.known.has(byAccount, signer, msg, sig) {
			t.Fatalf("the signature is forgotten after %d others", i)
		}
		f.known.add(byAccount, signer, fmt.Append(nil, i), nil)
	}
	if f.known.has(byAccount, signer, msg, sig) || verify(signer, msg, sig) != nil {
		t.Error("an old signature is never forgotten, or fails once it is forgotten")
	}
	check(t, verify(signer, fmt.Append(nil, 2*minKnownSignatures-1), nil)) // passes only because it is known
}
