package recovery

import (
	"context"
	"crypto/ecdh"
	"crypto/hpke"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"gavel/api"
	"gavel/api/seal"
	"gavel/cas/remote"
	"gavel/coordinator"
	"gavel/coordinator/consensus"
	"gavel/coordinator/logpublisher"
	"gavel/coordinator/members"
	"gavel/internal/base/dataformat"
	"gavel/raftfsm"
	"gavel/raftfsm/beacon"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
	"gavel/verify/keys"
)

// This file recovers a farm from a single coordinator, using that coordinator's directory or a backup. It works on the
// files of a stopped node, and appends one Raft entry that the admin has signed. It changes nothing unless the farm
// state accepts that entry, and it never removes history from the node.

// Survivor is a stopped coordinator, with the farm state at the end of its log.
type Survivor struct {
	config      *coordinator.Config
	genesis     *raftfsm.Genesis
	self        build.Coordinator
	log         *consensus.Stopped
	fsm         *raftfsm.FSM
	index, term uint64    // of the log's end
	backedUp    time.Time // when its backup was taken; zero if it has its own disk
}

// Open reads a coordinator's directory, and locks it until Close.
func Open(ctx context.Context, c *coordinator.Config) (*Survivor, error) {
	if err := dataformat.Check(dataformat.Coordinator(c.Dir, c.StoreDir())...); err != nil {
		return nil, err
	}
	if _, err := os.Stat(filepath.Join(c.Dir, "raft", "raft.db")); err != nil || coordinator.Removed(c.Dir) || c.StateIsWrong() {
		return nil, fmt.Errorf("%s was removed, has lost its Raft log or has an incorrect farm state: use another coordinator, or restore a backup", c.Name)
	}
	return open(ctx, c, nil)
}

// open loads a stopped coordinator's keys and replays its Raft log. If seed is not nil, it is called before the replay.
func open(ctx context.Context, c *coordinator.Config, seed func(*Survivor) error) (_ *Survivor, err error) {
	s := &Survivor{config: c}
	if s.genesis, err = coordinator.LoadGenesis(c.Genesis); err != nil {
		return nil, err
	}
	if s.fsm, err = raftfsm.New(s.genesis); err != nil {
		return nil, err
	}
	key, err := keys.Load(ctx, c.Key)
	if err != nil {
		return nil, fmt.Errorf("loading the signing key: %w", err)
	}
	sealKey, err := seal.ReadKey(c.SealKey)
	if err != nil {
		return nil, fmt.Errorf("loading the sealing key: %w", err)
	}
	public := sealKey.Public()
	s.self = build.Coordinator{ID: key.ID, Name: c.Name, Operator: c.Name, Key: key.Public, SealKey: public[:]}
	if s.log, err = consensus.OpenStopped(filepath.Join(c.Dir, "raft")); err != nil {
		return nil, err
	}
	if seed != nil {
		err = seed(s)
	}
	if err == nil {
		err = s.replay()
	}
	if err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

func (s *Survivor) replay() (err error) {
	defer func() {
		if p := recover(); p != nil {
			other, ok := p.(raftfsm.OtherDraft)
			err = other
			if !ok {
				panic(p)
			}
		}
	}()
	var restored uint64
	s.index, s.term, err = s.log.Replay(func(r io.Reader) error {
		err := s.fsm.Restore(r)
		restored, _ = s.fsm.Applied()
		return err
	}, func(index uint64, data []byte) { s.fsm.Apply(index, data) })
	if err != nil {
		return err
	}
	last, _ := s.fsm.Applied()
	s.fsm.Read(func(st *raftfsm.State) {
		if m, ok := st.Member(s.self.ID); ok {
			s.self.Operator = m.Operator
		}
		if !st.Rules().Has(build.RuleRecovery) {
			err = fmt.Errorf("the farm is under rules %d, but a recovery needs rules %d", st.Rules(), build.RuleRecovery.Since())
		} else if err = logpublisher.StandsAlone(s.config.Dir, restored, last, st.Evidence()); err != nil {
			err = fmt.Errorf("%s cannot run the farm alone: %w. Use another coordinator, or restore a backup", s.config.Name, err)
		}
	})
	return err
}

// Close unlocks the directory.
func (s *Survivor) Close() error { return s.log.Close() }

// Cluster is the farm's id.
func (s *Survivor) Cluster() build.ID { return s.genesis.Digest() }

func (s *Survivor) peer() consensus.Peer {
	return consensus.Peer{Name: s.self.Name, RaftAddr: s.config.Addresses().Raft, ID: members.RaftID(s.genesis.Coordinators, s.self.ID)}
}

// Others returns all other coordinators, including those that are joining or leaving, with the addresses that this
// coordinator has for them.
func (s *Survivor) Others() (others []raftfsm.Member) {
	s.fsm.Read(func(st *raftfsm.State) { others = st.Members() })
	others = slices.DeleteFunc(others, func(m raftfsm.Member) bool { return m.ID == s.self.ID })
	book, _ := members.OpenAddressBook(s.config.Dir) // a damaged file has no moves, and must not prevent a recovery
	for i, m := range others {
		for _, p := range s.config.Peers {
			if p.Name == m.Name && p.Name != s.self.Name && build.MemberIndex(s.genesis.Coordinators, m.ID) >= 0 {
				others[i].Addresses.API = p.Address
			}
		}
		if moved := book.Others()[m.ID].At().API; moved != "" {
			others[i].Addresses.API = moved
		}
	}
	return others
}

// Report describes a recovery: which history it keeps, which coordinators and running builds it ends, and whom it lets in.
type Report struct {
	ID          string    `json:"recovery,omitempty"` // in hex, as Cluster
	Cluster     string    `json:"cluster"`
	Coordinator string    `json:"coordinator"`
	Former      []string  `json:"former"` // coordinators that count no more
	Entry       uint64    `json:"entry"`  // the last that is kept
	Builds      uint64    `json:"builds"` // submitted by then
	Kept        time.Time `json:"kept_until"`
	Stranded    []string  `json:"stranded"`  // builds that end at nobody's cost, in hex
	Treasurer   bool      `json:"treasurer"` // transfers and payouts wait for gavel treasurer reconcile
	KeysHeld    bool      `json:"keys_held"` // keys wait for gavel account admit --confirm
	// Bucket is true if the blobs are in S3. The recovered farm removes none until the admin claims the prefix.
	Bucket bool `json:"bucket,omitempty"`

	Access Access   `json:"access"`
	Log    *LostLog `json:"log,omitempty"` // set by Plan.CompareWithLog
}

// Plan is a signed recovery that the farm state accepts. Nothing is written to disk until Write is called.
type Plan struct {
	Report
	Recovery build.ID

	survivor *Survivor
	keptHash build.ID // of the state before the recovery
	wasHeld  bool     // that state has a hold of the keys
	entry    build.Batch
	rosters  build.Rosters
}

// Plan creates a new group key and a roster with only this coordinator, and signs the roster with the admin's key. Call
// it only once.
func (s *Survivor) Plan(admin api.Signer, reason string) (*Plan, error) {
	var m build.Recover
	var ceremony beacon.Ceremony
	var live []*build.Build
	var held bool
	s.fsm.Read(func(st *raftfsm.State) {
		m.Roster, ceremony = st.NextRecovery()
		live = st.Live()
		held = st.KeyHold() != nil
	})
	r, v := &m.Roster, m.Roster.Recovery
	if given := build.AccountID(admin.PublicPKIX()); given != build.AccountID(v.AdminKey) {
		return nil, s.wrongKey(given)
	}
	r.Members, r.Addresses = []build.Coordinator{s.self}, []build.Addresses{s.config.Addresses()}
	v.WallMillis, v.Reason = time.Now().UnixMilli(), reason
	var err error
	if m.Deal, r.GroupKey, err = dealAlone(ceremony, s.self.SealKey); err != nil {
		return nil, fmt.Errorf("generating the group key: %w", err)
	}
	id := r.ID(s.Cluster())
	signature, err := admin.Sign(id[:])
	if err != nil {
		return nil, fmt.Errorf("signing the recovery: %w", err)
	}
	r.Endorsements = []build.Vouch{{Coordinator: build.AccountID(v.AdminKey), Signature: signature}}
	p := &Plan{Recovery: id, survivor: s, keptHash: v.State, wasHeld: held, Report: Report{
		ID: fmt.Sprintf("%x", id), Cluster: fmt.Sprintf("%x", s.Cluster()), Coordinator: s.self.Name, Former: []string{}, Stranded: []string{},
		Entry: v.Entry, Builds: v.Builds, Kept: timeOf(v.KeptMillis), Bucket: inBucket(s.config.Store),
	}}
	for _, other := range s.Others() {
		p.Former = append(p.Former, other.Name)
	}
	p.entry.Commands = []build.Command{{Version: build.Version, Type: build.TypeRecover, Payload: wire.Encode(&m)}}
	if out := s.fsm.Apply(s.index+2, wire.Encode(&p.entry))[0]; out.Code != build.Done {
		return nil, errors.New(out.Detail)
	}
	s.fsm.Read(func(st *raftfsm.State) {
		p.rosters, p.Treasurer = st.Rosters(), st.Treasurer() != build.ID{}
		p.Access = accessOf(st, time.Now())
		for _, b := range live {
			if b.Stranded() {
				p.Stranded = append(p.Stranded, fmt.Sprintf("%x", b.ID))
			}
		}
	})
	return p, nil
}

func inBucket(store string) bool {
	at, err := remote.Parse(store)
	return err == nil && at.Scheme == "s3"
}

// CompareWithLog audits a newer export of the farm's log, and adds the changes that the recovery loses to the report.
func (p *Plan) CompareWithLog(ctx context.Context, o CompareOptions) (err error) {
	p.survivor.fsm.Read(func(st *raftfsm.State) {
		p.Log, err = CompareLog(ctx, Kept{Entry: p.Entry, Hash: p.keptHash, State: st}, o)
	})
	return err
}

// dealAlone generates a new group key, with which the coordinators jointly sign random draws, for a farm that has only
// one coordinator.
//
// The result `raw` is the encoded beacon.Deal. It contains the coordinator's secret share, encrypted to sealKey, which
// the node decrypts when it starts.
func dealAlone(c beacon.Ceremony, sealKey []byte) (raw []byte, key beacon.GroupKey, _ error) {
	receiver, err := hpke.DHKEM(ecdh.X25519()).NewPublicKey(sealKey)
	if err != nil {
		return nil, key, err
	}
	dealing, err := beacon.NewDealing(rand.Reader, c, 1)
	if err != nil {
		return nil, key, err
	}
	deal, err := dealing.Deal([]hpke.PublicKey{receiver})
	if err != nil {
		return nil, key, err
	}
	group, err := beacon.Assemble(c, []*beacon.Deal{deal})
	if err != nil {
		return nil, key, err
	}
	return wire.Encode(deal), group.Key, nil
}

// Write applies the plan: it writes the rosters, and then appends the recovery to the Raft log. After a crash between
// these steps, the node has no peers and elects no leader until it is recovered again.
func (p *Plan) Write() error {
	s := p.survivor
	if err := members.WriteChain(s.config.Dir, p.rosters); err != nil {
		return err
	}
	return s.log.GoOnAlone(s.peer(), s.index, s.term, wire.Encode(&p.entry))
}
