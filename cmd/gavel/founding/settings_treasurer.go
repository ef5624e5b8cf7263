package founding

import (
	"bytes"
	"fmt"
	"slices"

	"gavel/api/client/farmdir"
	"gavel/api/refusal"
	"gavel/coordinator"
	"gavel/internal/money/books"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/verify/keys"
)

// newTreasurer stands for a key that is made with the farm.
const newTreasurer = "new"

// TreasurerUsage describes --treasurer.
const TreasurerUsage = "make credits money: only this `KEY` books deposits and payouts, and nobody mints. Give a file KEY.pub, or new to make keys/treasurer"

// checkTreasurer refuses a treasurer with which no farm can be made.
func (s *Settings) checkTreasurer() error {
	switch {
	case s.Treasurer == "" || s.Treasurer == newTreasurer && s.Treasury != build.TreasuryBurn.String():
		return nil
	case s.Treasury == build.TreasuryBurn.String():
		return refusal.Malformed("--treasury burn would destroy credits for which a bank holds money: with --treasurer, use --treasury keep or smooth")
	}
	if _, err := books.ReadPublicKey(s.Treasurer); err != nil {
		return refusal.Malformed("--treasurer must be a public key file, or the word new: %v", err)
	}
	return nil
}

// addTreasurer names the treasurer in a genesis, which then has no drop. The settings keep no path, because
// later starts do not need the file.
func (s *Settings) addTreasurer(dir farmdir.Dir, g *raftfsm.Genesis) (err error) {
	f := raftfsm.Founder{Name: books.TreasurerName, Role: escrow.Treasury}
	switch s.Treasurer {
	case "":
		return nil
	case newTreasurer:
		key, err := keys.Create(dir.Key(books.TreasurerName), keys.Ed25519)
		if err != nil {
			return err
		}
		f.Key = key.Public
	default:
		if f.Key, err = books.ReadPublicKey(s.Treasurer); err != nil {
			return err
		}
	}
	g.Founders, g.Drop, s.HasTreasurer, s.Treasurer = append(g.Founders, f), 0, true, ""
	return nil
}

// keepsTreasurer refuses --treasurer for a farm that was made without it, or with another key.
func (s *Settings) keepsTreasurer(dir farmdir.Dir, want string) error {
	if want == "" || s.HasTreasurer && (want == newTreasurer || !foundedWithout(dir, want)) {
		return nil
	}
	return refusal.Because(fmt.Errorf("the farm in %s was not made with this --treasurer: nothing was done. Leave the flag out. Use gavel treasurer set to replace the treasurer, or to add one to a farm that has minted no credits", dir))
}

// foundedWithout reports whether a file has a key that the genesis lacks.
func foundedWithout(dir farmdir.Dir, path string) bool {
	key, err := books.ReadPublicKey(path)
	g, readErr := coordinator.LoadGenesis(dir.Genesis())
	return err == nil && readErr == nil && !slices.ContainsFunc(g.Founders, func(f raftfsm.Founder) bool { return bytes.Equal(f.Key, key) })
}
