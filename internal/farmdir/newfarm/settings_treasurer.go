package newfarm

import (
	"bytes"
	"fmt"
	"slices"

	"gavel/api/refusal"
	"gavel/coordinator"
	"gavel/internal/farmdir"
	"gavel/internal/money/payments"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/verify/keys"
)

// newTreasurer is the value of --treasurer that asks for a new treasurer's key, generated with the farm.
const newTreasurer = "new"

// checkTreasurer returns an error if --treasurer is neither a public key file nor the word new, or if it is combined
// with --treasury burn.
func (s *Settings) checkTreasurer() error {
	switch {
	case s.Treasurer == "" || s.Treasurer == newTreasurer && s.Treasury != build.TreasuryBurn.String():
		return nil
	case s.Treasury == build.TreasuryBurn.String():
		return refusal.Malformed("--treasury burn would destroy credits for which a bank holds money: with --treasurer, use --treasury keep or smooth")
	}
	if _, err := payments.ReadPublicKey(s.Treasurer); err != nil {
		return refusal.Malformed("--treasurer must be a public key file, or the word new: %v", err)
	}
	return nil
}

// addTreasurer adds the treasurer, if there is one, to the genesis. Accounts then start without free credits. The path
// of the key file is removed from the settings, because later starts do not need it.
func (s *Settings) addTreasurer(dir farmdir.Dir, g *raftfsm.Genesis) (err error) {
	f := raftfsm.Founder{Name: payments.TreasurerName, Role: escrow.Treasury}
	switch s.Treasurer {
	case "":
		return nil
	case newTreasurer:
		key, err := keys.Create(dir.Key(payments.TreasurerName), keys.Ed25519)
		if err != nil {
			return err
		}
		f.Key = key.Public
	default:
		if f.Key, err = payments.ReadPublicKey(s.Treasurer); err != nil {
			return err
		}
	}
	g.Founders, g.Drop, s.HasTreasurer, s.Treasurer = append(g.Founders, f), 0, true, ""
	return nil
}

// keepsTreasurer returns an error if --treasurer is given for an existing farm that was created without a treasurer, or
// with a different treasurer's key.
func (s *Settings) keepsTreasurer(dir farmdir.Dir, want string) error {
	if want == "" || s.HasTreasurer && (want == newTreasurer || !foundedWithout(dir, want)) {
		return nil
	}
	return refusal.Because(fmt.Errorf("the farm in %s was not made with this --treasurer: nothing was done. Leave the flag out. Use gavel treasurer set to replace the treasurer, or to add one to a farm that has minted no credits", dir))
}

// foundedWithout reports whether the public key in the file at path is missing from the founders in the farm's genesis.
// It returns false if either file cannot be read.
func foundedWithout(dir farmdir.Dir, path string) bool {
	key, err := payments.ReadPublicKey(path)
	g, readErr := coordinator.LoadGenesis(dir.Genesis())
	return err == nil && readErr == nil && !slices.ContainsFunc(g.Founders, func(f raftfsm.Founder) bool { return bytes.Equal(f.Key, key) })
}
