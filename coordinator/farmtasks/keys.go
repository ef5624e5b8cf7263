package farmtasks

import (
	"context"
	"crypto/ecdh"
	"crypto/hpke"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"gavel/raftfsm/beacon"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// keyManager manages this node's shares of the group keys, with which the coordinators jointly sign the farm's random
// draws. It also takes part in generating such keys.
//
// It stores on disk the share of the key in use, and the share of the next key while the key is being replaced. The
// share of a replaced key is kept only in memory, as long as builds need it. After a restart, that share is recomputed
// from the messages of the key generation, which are in the farm state.
type keyManager struct {
	d  *Duties
	mu sync.Mutex // guards held; also held while a file of a share or polynomial changes

	held map[beacon.GroupKey]*heldShare
}

// heldShare is this node's share of one group key.
type heldShare struct {
	stored chan struct{} // closed once share and group are set and on disk
	share  beacon.Share  // read only after stored is closed
	group  *beacon.Group
}

func newKeeper(d *Duties) *keyManager {
	return &keyManager{d: d, held: make(map[beacon.GroupKey]*heldShare)}
}

// shareFor returns the entry of k.held for a group key, and creates it if necessary. The caller must hold k.mu.
func (k *keyManager) shareFor(key beacon.GroupKey) *heldShare {
	h := k.held[key]
	if h == nil {
		h = &heldShare{stored: make(chan struct{})}
		k.held[key] = h
	}
	return h
}

// awaitShare blocks until this node's share of a group key is on disk, and then returns the share.
func (k *keyManager) awaitShare(ctx context.Context, key beacon.GroupKey) (beacon.Share, *beacon.Group, error) {
	k.mu.Lock()
	h := k.shareFor(key)
	k.mu.Unlock()
	select {
	case <-h.stored:
		return h.share, h.group, nil
	case <-ctx.Done():
		return beacon.Share{}, nil, ctx.Err()
	}
}

// keyStep identifies one step that this node must take in generating a group key. The field `deals` is a digest of the
// members' messages that the step works on. If the key generation restarts with new messages, its steps therefore count
// as new, and are taken again.
type keyStep struct {
	kind    stepKind
	next    bool   // whether it is for the key of a handover
	round   uint64 // round of the key generation
	accuser uint32
	deals   [32]byte
}

type stepKind uint8

const (
	stepDeal    stepKind = iota + 1 // post commitments and sealed shares
	stepCheck                       // decrypt the shares from the others, and confirm or complain
	stepJustify                     // publish the share of a member that complained
	stepShare                       // compute the own share and store it
	stepRecall                      // compute the own share of a replaced key
)

// keyDuty is one step of a key generation, with the data that the step needs.
type keyDuty struct {
	keyStep
	of *Generation
}

// due returns the key generation steps that the farm state currently requires of this node.
func (k *keyManager) due(look *Look) map[keyStep]keyDuty {
	out := make(map[keyStep]keyDuty)
	k.dueFor(&look.Generation, false, out)
	if look.Next != nil {
		k.dueFor(look.Next, true, out)
	}
	for i := range look.Old {
		if g := &look.Old[i]; k.memberIndex(g) != 0 {
			s := keyStep{kind: stepRecall, round: g.Ceremony.Round}
			out[s] = keyDuty{s, g}
		}
	}
	return out
}

func (k *keyManager) dueFor(g *Generation, next bool, out map[keyStep]keyDuty) {
	if k.memberIndex(g) == 0 {
		return
	}
	add := func(s keyStep) {
		s.next, s.round = next, g.Ceremony.Round
		out[s] = keyDuty{s, g}
	}
	if g.Key.Done {
		add(keyStep{kind: stepShare})
		return
	}
	deals := dealsDigest(g.Key.Deals)
	if g.Key.Deal {
		add(keyStep{kind: stepDeal})
	}
	if g.Key.Check {
		add(keyStep{kind: stepCheck, deals: deals})
	}
	for _, accuser := range g.Key.Justify {
		add(keyStep{kind: stepJustify, accuser: accuser, deals: deals})
	}
}

func dealsDigest(deals [][]byte) [32]byte {
	h := sha256.New()
	for _, deal := range deals {
		sum := sha256.Sum256(deal)
		h.Write(sum[:])
	}
	return [32]byte(h.Sum(nil))
}

// step carries out one step of generating a group key. An error is only logged, because a retry would fail too. The key
// generation then continues without this node: its deadline passes, and the other members' contributions make the key.
func (k *keyManager) step(ctx context.Context, duty keyDuty) {
	var err error
	switch duty.kind {
	case stepDeal:
		err = k.deal(ctx, duty.of, duty.next)
	case stepCheck:
		err = k.checkDeals(ctx, duty.of)
	case stepJustify:
		err = k.justify(ctx, duty.of, duty.accuser, duty.next)
	case stepRecall:
		err = k.recoverOldShare(duty.of)
	case stepShare:
		err = k.loadShare(ctx, duty.of, duty.next)
	}
	if err != nil && ctx.Err() == nil {
		k.d.log.Error("key generation", "error", err)
	}
}

// dealingPath returns the path of the file with this node's secret polynomial for a key generation. If `next` is true,
// the polynomial is for the group key that is to replace the current one. That file has a separate name until the new
// key is in use.
func (k *keyManager) dealingPath(next bool) string { return k.path("beacon-dealing", next) }
func (k *keyManager) sharePath(next bool) string   { return k.path("beacon-share", next) }

func (k *keyManager) path(name string, next bool) string {
	if next {
		name += "-next"
	}
	return filepath.Join(k.d.config.Dir, name+".pem")
}

// memberIndex returns this node's number in a key generation, counted from 1, or 0 if the node does not take part.
func (k *keyManager) memberIndex(of *Generation) uint32 { return k.d.indexIn(of.Members) }

// deal publishes this node's deal, which is its message in a key generation with an encrypted share for each member.
// The shares come from a secret polynomial, which is written to disk first. The node needs the polynomial to answer a
// member's complaint about a share, even after a crash.
func (k *keyManager) deal(ctx context.Context, of *Generation, next bool) error {
	if err := k.d.checkSealKey(of.Members); err != nil {
		return err
	}
	deal, err := k.storedDeal(k.dealingPath(next), of)
	if err != nil {
		dealing, err := beacon.NewDealing(rand.Reader, of.Ceremony, k.memberIndex(of))
		if err != nil {
			return err
		}
		if deal, err = dealTo(of.Members, dealing); err != nil {
			return err
		}
		k.mu.Lock()
		if err = ctx.Err(); err == nil { // otherwise settle may have run, and nothing would delete the file
			err = writeSecret(k.dealingPath(next), dealing.Bytes())
		}
		k.mu.Unlock()
		if err != nil {
			return err
		}
	}
	k.d.proposeUntilApplied(ctx, build.TypeDeal, &build.Deal{Deal: wire.Encode(deal)})
	return nil
}

// dealTo creates a deal by encrypting one share of the polynomial for each member.
func dealTo(members []build.Coordinator, dealing *beacon.Dealing) (*beacon.Deal, error) {
	var receivers []hpke.PublicKey
	for i := range members {
		m := &members[i]
		key, err := hpke.DHKEM(ecdh.X25519()).NewPublicKey(m.SealKey)
		if err != nil {
			return nil, fmt.Errorf("reading the sealing key of %s: %w", m.Name, err)
		}
		receivers = append(receivers, key)
	}
	return dealing.Deal(receivers)
}

// storedDeal recreates this node's deal, which is its message in a key generation with a share for each member. The
// deal is derived from the secret polynomial that the node wrote to path, for example before a restart.
func (k *keyManager) storedDeal(path string, of *Generation) (*beacon.Deal, error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	dealing, err := beacon.ParseDealing(data)
	if err != nil {
		return nil, err
	}
	deal, err := dealTo(of.Members, dealing)
	if err != nil {
		return nil, err
	}
	if deal.Dealer != k.memberIndex(of) {
		return nil, errors.New("the stored key generation data belongs to another coordinator")
	}
	return deal, deal.Verify(of.Ceremony)
}

// checkDeals decrypts the shares that the dealers sent to this node, and proposes a complaint that lists the dealers of bad
// shares. An empty list confirms all deals.
func (k *keyManager) checkDeals(ctx context.Context, of *Generation) error {
	var bad []uint32
	for i, raw := range of.Key.Deals {
		if raw == nil {
			continue // this dealer did not take part
		}
		var deal beacon.Deal
		if err := wire.Decode(raw, &deal); err != nil {
			return fmt.Errorf("reading the key shares dealt by %s: %w", of.Members[i].Name, err)
		}
		switch _, err := beacon.OpenShare(of.Ceremony, &deal, k.memberIndex(of), k.d.config.SealKey.HPKE()); {
		case errors.Is(err, beacon.ErrBadShare):
			k.d.log.Warn("complaining of a deal", "dealer", of.Members[i].Name, "error", err)
			bad = append(bad, deal.Dealer)
		case err != nil:
			return fmt.Errorf("opening the share from %s: %w", of.Members[i].Name, err)
		}
	}
	k.d.proposeUntilApplied(ctx, build.TypeComplain, &build.Complain{Round: of.Ceremony.Round, Dealers: bad})
	return nil
}

// justify answers a complaint in a key generation. The member with the number `accuser` has complained about the share
// that this node sent it. justify publishes that share, so that everybody can check it.
func (k *keyManager) justify(ctx context.Context, of *Generation, accuser uint32, next bool) error {
	data, err := os.ReadFile(k.dealingPath(next))
	if err != nil {
		return fmt.Errorf("answering a complaint from %s: %w", of.Members[accuser-1].Name, err)
	}
	dealing, err := beacon.ParseDealing(data)
	if err != nil {
		return fmt.Errorf("answering a complaint from %s: %w", of.Members[accuser-1].Name, err)
	}
	j, err := dealing.Justify(accuser)
	if err != nil {
		return err
	}
	k.d.proposeUntilApplied(ctx, build.TypeJustify, &build.Justify{Justification: wire.Encode(&j)})
	return nil
}

// loadShare makes this node's share of a group key available for signing. It normally reads the share from its file.
//
// If the file is missing or belongs to another key, loadShare computes the share from the messages of the key
// generation, which are in the farm state. It writes the share to disk before anyone can use it, replacing any share of
// a former key. After a crash before that write, the node simply computes the share again.
//
// Finally loadShare deletes the secret polynomial that the node used in the key generation.
func (k *keyManager) loadShare(ctx context.Context, of *Generation, next bool) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	if err := ctx.Err(); err != nil { // a later step may have moved the files
		return err
	}
	share, err := k.shareOnDisk(of, next)
	if err != nil {
		if !errors.Is(err, os.ErrNotExist) {
			k.d.log.Warn("computing the beacon share again", "error", err)
		}
		if share, err = k.openShares(of); err != nil {
			return fmt.Errorf("computing the beacon share: %w; this node cannot help to sign the beacon's random draws", err)
		}
		file := beacon.ShareFile{Ceremony: of.Ceremony, Group: of.Group.Key, Share: share}
		if err := writeSecret(k.sharePath(next), file.Bytes()); err != nil {
			return err
		}
	}
	k.deleteDealing(next)
	// The key of a handover can come into use before this node has seen that its generation is done.
	if _, err := k.storedDeal(k.dealingPath(true), of); err == nil {
		k.deleteDealing(true)
	}
	k.publishShare(of, share)
	return nil
}

func (k *keyManager) deleteDealing(next bool) {
	if err := os.Remove(k.dealingPath(next)); err != nil && !errors.Is(err, os.ErrNotExist) {
		k.d.log.Warn("removing the dealing of a finished key generation", "error", err)
	}
}

// publishShare makes a share available for signing, and wakes the goroutines that wait for it. The caller must hold k.mu.
func (k *keyManager) publishShare(of *Generation, share beacon.Share) {
	if h := k.shareFor(of.Group.Key); h.group == nil {
		group := of.Group
		h.share, h.group = share, &group
		close(h.stored)
	}
}

// recoverOldShare lets this node sign again with a group key that has been replaced. Builds that began under that key
// still need it. The node's share of the key is recomputed from the pieces that the members dealt to this node when the
// key was generated.
func (k *keyManager) recoverOldShare(of *Generation) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.shareFor(of.Group.Key).group != nil {
		return nil
	}
	share, err := k.openShares(of)
	if err != nil {
		return fmt.Errorf("computing the share of a replaced group key: %w; this node cannot sign for the builds that began under that key", err)
	}
	k.publishShare(of, share)
	return nil
}

// forgetOthers drops the shares of keys that the state no longer names.
func (k *keyManager) forgetOthers(look *Look) {
	k.mu.Lock()
	defer k.mu.Unlock()
	named := look.generations()
	maps.DeleteFunc(k.held, func(key beacon.GroupKey, _ *heldShare) bool {
		return !slices.ContainsFunc(named, func(g *Generation) bool { return g.Group.Key == key })
	})
}

// shareOnDisk reads this node's share of a group key from disk. There are two files: one for the key in use, and one
// for the next key, which is read if `next` is set. Just after the next key has come into use, its share is still in
// the second file. shareOnDisk then renames that file.
func (k *keyManager) shareOnDisk(of *Generation, next bool) (beacon.Share, error) {
	share, err := k.readShare(k.sharePath(next), of)
	if err == nil || next {
		return share, err
	}
	share, nextErr := k.readShare(k.sharePath(true), of)
	if nextErr != nil {
		return share, err
	}
	return share, os.Rename(k.sharePath(true), k.sharePath(false))
}

// readShare reads a share's file and checks that it belongs to the key in the state.
func (k *keyManager) readShare(path string, of *Generation) (beacon.Share, error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return beacon.Share{}, err
	}
	f, err := beacon.ParseShareFile(data)
	if err != nil {
		return beacon.Share{}, err
	}
	if f.Ceremony != of.Ceremony || f.Group != of.Group.Key || f.Share.Index != k.memberIndex(of) {
		return beacon.Share{}, errors.New("the stored key share belongs to a different group key")
	}
	return f.Share, f.Share.Check(of.Group.Shares[k.memberIndex(of)-1])
}

// openShares adds up the shares that the qualified dealers dealt to this node. If a dealer
// sent a wrong share and had to publish the right one, it uses the published one.
func (k *keyManager) openShares(of *Generation) (beacon.Share, error) {
	var parts []beacon.Secret
	for _, dealer := range of.Key.Qualified {
		var deal beacon.Deal
		if err := wire.Decode(of.Key.Deals[dealer-1], &deal); err != nil {
			return beacon.Share{}, err
		}
		part, err := beacon.OpenShare(of.Ceremony, &deal, k.memberIndex(of), k.d.config.SealKey.HPKE())
		if errors.Is(err, beacon.ErrBadShare) {
			part, err = k.justifiedShare(of, &deal, err)
		}
		if err != nil {
			return beacon.Share{}, err
		}
		parts = append(parts, part)
	}
	return beacon.CombineShares(k.memberIndex(of), parts, of.Group.Shares[k.memberIndex(of)-1])
}

// justifiedShare returns this node's share from a deal, one member's message in a key generation, if that member had to
// publish the share because this node complained about it. If no such share was published, it returns the error given
// as `why`.
func (k *keyManager) justifiedShare(of *Generation, deal *beacon.Deal, why error) (beacon.Secret, error) {
	for _, raw := range of.Justified {
		var j beacon.Justification
		if err := wire.Decode(raw, &j); err != nil {
			return beacon.Secret{}, err
		}
		if j.Dealer == deal.Dealer && j.Accuser == k.memberIndex(of) {
			return j.Open(of.Ceremony, deal)
		}
	}
	return beacon.Secret{}, why
}
