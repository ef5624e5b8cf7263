package scenarios

import (
	"crypto/ecdh"
	"crypto/hpke"
	"crypto/sha256"
	"errors"
	"slices"
	"testing"

	. "gavel/raftfsm"
	"gavel/raftfsm/beacon"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// keyBound is cheap with group signatures that hold under one key only.
type keyBound struct{ cheap }

func boundBeacon(key beacon.GroupKey, msg []byte) [48]byte {
	sig := cheapBeacon(msg)
	copy(sig[32:], key[:])
	return sig
}

func (keyBound) Beacon(key beacon.GroupKey, msg []byte, sig beacon.Signature) error {
	if sig != boundBeacon(key, msg) {
		return errors.New("bad beacon")
	}
	return nil
}

// bindKeys makes a new farm one whose members may change and die. Its deals are not checked, which would be most of
// the time of a handover.
func (f *farm) bindKeys() {
	f.verify, f.unsealed, f.dead = keyBound{}, true, map[ID]bool{}
	for _, r := range f.replicas {
		r.CheckWith(f.verify, true)
	}
}

func changing(t *testing.T) (*farm, *certified) {
	f := newFarm(t, farmOptions{lane: build.LaneSpot, workers: 12, replicas: 2, drop: 10_000 * credit, stake: 1_000 * credit, seed: 7, unsealed: true})
	f.bindKeys()
	return f, f.certify()
}

// groupSign is a group's signature.
func (f *farm) groupSign(key beacon.GroupKey, msg []byte) [48]byte {
	if _, ok := f.verify.(keyBound); ok {
		return boundBeacon(key, msg)
	}
	return cheapBeacon(msg)
}

// living leaves out the dead, and those that the state no longer lists.
func (f *farm) living(members []build.Coordinator) []build.Coordinator {
	return slices.DeleteFunc(slices.Clone(members), func(m build.Coordinator) bool {
		_, listed := f.state().Member(m.ID)
		return f.dead[m.ID] || !listed
	})
}

// canSign says that a majority of a key's group lives.
func (f *farm) canSign(key beacon.GroupKey) bool {
	members := f.state().Coordinators()
	for _, g := range f.state().ServingGroups() {
		if g.Keys.Group.Key == key {
			members = g.Members
		}
	}
	return 2*len(f.living(members)) > len(members)
}

// joining is the command with which coordinator number n joins.
func (f *farm) joining(n int, name string) build.Command {
	k, once := key("newcomer", n), key("coordinator's invitation", n)
	id, seed := build.AccountID(k), sha256.Sum256(k)
	private, err := ecdh.X25519().NewPrivateKey(seed[:])
	check(f.t, err)
	f.seals[id], err = hpke.NewDHKEMPrivateKey(private)
	check(f.t, err)
	v := build.JoinInvitation{Cluster: f.state().Cluster(), Key: once, Role: escrow.Coordinator, ExpiresWallMillis: 3_600_000}
	v.Signature = f.sign(f.admin, v.SigningBytes())
	return f.command(k, build.TypeJoin, &build.Join{
		Key: k, SealKey: private.PublicKey().Bytes(), Name: name, Addresses: build.Addresses{API: name + ":7300"},
		Invitation: build.InvitationProof{Invitation: v, Acceptance: f.sign(once, v.AcceptanceBytes(id))},
	})
}

func (f *farm) readiness(n int) build.Command {
	return f.command(key("newcomer", n), build.TypeReady, &build.Ready{})
}

func (f *farm) removal(id ID) build.Command {
	return f.command(f.admin, build.TypeRemove, &build.Remove{Member: id})
}

// add lets a coordinator join and become a member.
func (f *farm) add(n int, name string) ID {
	f.t.Helper()
	id := f.must(f.joining(n, name))
	f.must(f.readiness(n))
	f.duties()
	f.stands(id, StandingMember)
	return id
}

// stands wants a standing; 0 is gone.
func (f *farm) stands(id ID, want Standing) {
	f.t.Helper()
	if m, _ := f.state().Member(id); m.Standing != want {
		stage, note := f.state().HandoverUnderWay()
		f.t.Fatalf("%s is %q, want %q; the handover is %q (%s)", f.state().Name(id), m.Standing, want, stage, note)
	}
}

// restored wants a replica that is made from its snapshot to have the others' hash.
func (f *farm) restored() {
	f.t.Helper()
	f.snapshotRestore(1)
	f.same()
}

// transcript is that of a certified build.
func (r *certified) transcript(t testing.TB, id ID) *build.Transcript {
	t.Helper()
	item := r.find(id)
	if item == nil {
		t.Fatalf("build %x has no certificate", id[:4])
	}
	out, err := build.ReadTranscript(r.transcripts[item.Transcript], item.Transcript)
	check(t, err)
	return out
}
