package keychange

import (
	"bytes"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"gavel/api"
	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/refusal"
	"gavel/internal/base/dataformat"
	"gavel/internal/logins"
	"gavel/raftfsm/beacon"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
	"gavel/verify/dossier"
	"gavel/verify/keys"
)

// Petition is a request to replace the admin's key, with the signatures collected so far.
type Petition struct {
	Cluster build.ID // zero before the first step
	build.Rotate
}

const petitionPrefix = "gavelvouch1_"

// Code encodes or decodes the petition in the canonical wire format.
func (p *Petition) Code(c *wire.Coder) { c.Bytes32(&p.Cluster); p.Rotate.Code(c) }

func (p *Petition) signed() []byte {
	return build.RotationBytes(p.Cluster, p.Account, p.OldKey, build.AccountID(p.NewKey))
}

// Parse decodes into p a line that gavel keys vouch printed. The line must be for the new key that p already names.
func (p *Petition) Parse(line string) error {
	want := p.NewKey
	text, ok := strings.CutPrefix(strings.Join(strings.Fields(line), ""), petitionPrefix)
	raw, err := base64.RawURLEncoding.DecodeString(text)
	switch {
	case !ok || err != nil || wire.Decode(raw, p) != nil || p.Cluster == build.ID{}:
		return errors.New("the pasted line is incomplete or damaged: copy the whole line that gavel keys vouch printed")
	case !bytes.Equal(p.NewKey, want):
		return fmt.Errorf("the pasted line is for the key %s, but NEW.pub contains the key %s: nothing was signed", keys.Fingerprint(keys.ID(p.NewKey)), keys.Fingerprint(keys.ID(want)))
	}
	return nil
}

// Line returns the petition as the line of text that Parse reads.
func (p *Petition) Line() string {
	return petitionPrefix + base64.RawURLEncoding.EncodeToString(wire.Encode(p))
}

// SignAsNewKey adds the proof that somebody has the new private key.
func (p *Petition) SignAsNewKey(key api.Signer) (err error) {
	p.Possession, err = key.Sign(p.signed())
	return err
}

// Vouch adds the signatures of the coordinators whose keys the connections have. It needs at least one connection, and
// returns how many coordinators must sign in all.
func (p *Petition) Vouch(ctx context.Context, coordinators []*client.Farm) (needed int, _ error) {
	f := coordinators[0]
	info, err := f.Info(ctx)
	if err != nil {
		return 0, refusal.Plain(err)
	}
	if err := p.bindToFarm(ctx, f, info); err != nil {
		return 0, err
	}
	members := CoordinatorKeys(info)
	for _, each := range coordinators {
		if err := p.sign(each.Signer(), members); err != nil {
			return 0, err
		}
	}
	return beacon.Threshold(len(members)), nil
}

// sign adds a coordinator's signature, and removes the signatures that none of the members has made.
func (p *Petition) sign(key api.Signer, members map[build.ID][]byte) error {
	signature, err := key.Sign(p.signed())
	if err != nil {
		return err
	}
	self := build.AccountID(key.PublicPKIX())
	p.Vouches = slices.DeleteFunc(p.Vouches, func(v build.Vouch) bool {
		return v.Coordinator == self || wire.VerifySignature(members[v.Coordinator], p.signed(), v.Signature) != nil
	})
	p.Vouches = append(p.Vouches, build.Vouch{Coordinator: self, Signature: signature})
	slices.SortFunc(p.Vouches, func(a, b build.Vouch) int { return wire.Compare32(a.Coordinator, b.Coordinator) })
	return nil
}

// bindToFarm ties a request to replace the admin's key (a petition) to the connected farm.
//
// In a new petition, it fills in the cluster's id, the admin's account and the admin's current key. A petition that
// another signer has passed on, as a pasted line of text, must already have these values. So a forged line cannot make
// a coordinator sign for another account.
func (p *Petition) bindToFarm(ctx context.Context, f *client.Farm, info *gavelv1.InfoResponse) error {
	g, err := dossier.ReadGenesis(info.Genesis)
	if err != nil {
		return err
	}
	admin := build.AccountID(g.AdminKey)
	changed, err := f.Farm().Keys(ctx, &gavelv1.KeysRequest{})
	if err != nil {
		return fmt.Errorf("looking up the admin's key: %w", refusal.Plain(err))
	}
	old := admin
	for _, k := range changed.Keys {
		if bytes.Equal(k.Account, admin[:]) {
			old = build.AccountID(k.Key)
		}
	}
	if p.Cluster == (build.ID{}) {
		p.Cluster, p.Account, p.OldKey = f.Cluster(), admin, old
	}
	if p.Cluster != f.Cluster() || p.Account != admin || p.OldKey != old {
		return refusal.Because(errors.New("the pasted line is for another farm or account, or the admin's key has changed since the line was printed: nothing was signed. Begin again without a line"))
	}
	return nil
}

// CoordinatorKeys returns the public keys of a farm's coordinators, by their ids.
func CoordinatorKeys(info *gavelv1.InfoResponse) map[build.ID][]byte {
	members := map[build.ID][]byte{}
	for _, m := range info.Coordinators {
		members[build.AccountID(m.PublicKey)] = m.PublicKey
	}
	return members
}

// LocalKeyNames returns the names of the coordinators' keys in a farm's directory. gavel up names each key after its
// coordinator. Any other directory has one key, with a fixed name.
func LocalKeyNames(farm string) (names []string) {
	single := []string{dataformat.MachineNode}
	at, err := logins.Locate(farm)
	if err != nil || at.Dir == "" {
		return single // connecting reports the error
	}
	file, err := at.Dir.Read()
	if err != nil {
		return single
	}
	for _, n := range file.Nodes {
		if _, err := os.Stat(at.Dir.Key(n.Name)); err == nil && n.Role == "coordinator" {
			names = append(names, n.Name)
		}
	}
	if len(names) == 0 {
		return single
	}
	return names
}
