package raftfsm

import (
	"testing"

	"gavel/raftfsm/beacon"
)

// Only the very signature that this process has combined is not verified again.
func TestOnlyCombinedBeaconsAreKnown(t *testing.T) {
	f := new(FSM)
	check := cryptography{&f.known}.beacon
	key, msg, sig := beacon.GroupKey{1}, []byte("draw"), beacon.Signature{2}
	made, err := f.Combine(&beacon.Group{Key: key, Shares: make([]beacon.PublicShare, 1)}, msg, []beacon.Partial{{Index: 1, Sig: sig}})
	if err == nil || check(key, msg, sig) == nil || check(key, msg, made) == nil {
		t.Fatalf("a signature that did not combine (%v) counts", err)
	}
	f.known.last = []provenBeacon{{key, string(msg), sig}}
	if err := check(key, msg, sig); err != nil {
		t.Errorf("a known signature: %v", err)
	}
	if check(beacon.GroupKey{3}, msg, sig) == nil || check(key, []byte("other"), sig) == nil || check(key, msg, beacon.Signature{3}) == nil {
		t.Error("a known signature counts for another key or message, or another for it")
	}
}
