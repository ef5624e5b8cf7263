package raftfsm

import (
	"errors"
	"fmt"
	"slices"

	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// ID identifies an account, a build, an auction, a result or the cluster.
type ID = build.ID

// MaxGenesisBytes limits the size of a genesis file. Thousands of founders and
// operators take only a few MiB.
const MaxGenesisBytes = 64 << 20

// Founder is an account that exists from the start and gets an initial balance of Genesis.Drop.
type Founder struct {
	Key  []byte // PKIX DER
	Name string
	Role escrow.Role // Requester or Worker; Treasury means a requester that is also the treasurer (RuleTreasurer)
}

// Code encodes or decodes the value in its canonical form.
func (f *Founder) Code(c *wire.Coder) {
	c.Blob(&f.Key, maxKeyBytes)
	c.String(&f.Name, build.MaxNameBytes)
	c.U8((*uint8)(&f.Role))
}

// Genesis is the initial configuration of a cluster. Its digest is the cluster's id.
type Genesis struct {
	Name string
	// CreatedWallMillis is the wall-clock time at which the genesis was created. The state machine does not use it.
	// Verifiers take it as the time from which ClusterKey is valid.
	CreatedWallMillis int64
	Currency          string
	// Simulated is true if the whole farm runs on one machine. The farm's attestations include this flag.
	Simulated bool
	// Rules are the market rules that the cluster begins with. 0 means build.RulesFirst.
	Rules        build.Rules
	Params       build.Params
	Pools        []build.Pool        // sorted by name
	Coordinators []build.Coordinator // sorted by id
	AdminKey     []byte              // PKIX DER; signs admissions, mints, burns and grants
	ClusterKey   []byte              // PKIX DER; signs for the cluster as a whole
	Founders     []Founder
	Operators    []build.Admit // sorted by operator
	// Drop is the initial balance of every founding account, including coordinators.
	Drop escrow.Credits
	// Signature is the admin's signature over Digest.
	Signature []byte
}

// These constants are the limits for a genesis.
const (
	MaxCoordinators = build.MaxRosterMembers // more coordinators would make every commit wait for more disks, without making the cluster safer
	maxKeyBytes     = 512
)

// Code encodes or decodes a genesis in its canonical form. Since rules 10, the genesis is wrapped in an envelope: an
// outer genesis in an older format, which clients of all releases can read. If the wrapped genesis has rules that this
// binary does not know, decoding leaves the envelope in g. The envelope has the farm's id, keys and parameters, but no
// state machine can start from it.
func (g *Genesis) Code(c *wire.Coder) {
	if c.Decoding() {
		g.codeSigned(c)
	} else {
		unsigned{g}.Code(c)
	}
	c.Blob(&g.Signature, build.MaxSignatureBytes)
	if c.Decoding() && c.Err() == nil {
		if err := g.unwrapEnvelope(); err != nil {
			c.Refuse("%v", err)
		}
	}
}

func (g *Genesis) codeSigned(c *wire.Coder) {
	c.String(&g.Name, build.MaxNameBytes)
	c.I64(&g.CreatedWallMillis)
	c.String(&g.Currency, build.MaxNameBytes)
	build.CodeFlags(c, &g.Simulated, &g.Rules)
	g.Params.Code(c)
	wire.Records(c, &g.Pools, MaxPools)
	wire.Records(c, &g.Coordinators, MaxCoordinators)
	c.Blob(&g.AdminKey, maxKeyBytes)
	c.Blob(&g.ClusterKey, maxKeyBytes)
	wire.Records(c, &g.Founders, build.MaxWorkers)
	wire.Records(c, &g.Operators, build.MaxWorkers)
	c.I64((*int64)(&g.Drop))
}

// unsigned is a wire.Record that encodes a genesis without its signature.
type unsigned struct{ *Genesis }

func (u unsigned) Code(c *wire.Coder) { u.envelope().codeSigned(c) }

// Digest returns the cluster's id, which is H("genesis" ‖ all fields except the signature).
func (g *Genesis) Digest() ID {
	return wire.NewHasher("genesis").Var(wire.Encode(unsigned{g})).Sum()
}

// Sign sets the admin's signature.
func (g *Genesis) Sign(sign func(msg []byte) ([]byte, error)) error {
	d := g.Digest()
	sig, err := sign(d[:])
	if err != nil {
		return fmt.Errorf("signing genesis: %w", err)
	}
	g.Signature = sig
	return nil
}

// Validate checks the genesis's format, its limits and the admin's signature.
func (g *Genesis) Validate() error {
	if err := g.Params.Validate(); err != nil {
		return fmt.Errorf("genesis parameters: %w", err)
	}
	if err := build.CheckRules(g.Rules); err != nil {
		return fmt.Errorf("genesis: %w", err)
	}
	if n := len(g.Coordinators); n < 1 || n > MaxCoordinators {
		return fmt.Errorf("genesis lists %d coordinators, want 1 to %d", n, MaxCoordinators)
	}
	for i := range g.Coordinators {
		m := &g.Coordinators[i]
		if m.ID != build.AccountID(m.Key) || len(m.SealKey) != 32 || !ValidName(m.Name) {
			return fmt.Errorf("genesis: coordinator %q has an invalid id, sealing key or name", m.Name)
		}
		if i > 0 && wire.Compare32(g.Coordinators[i-1].ID, m.ID) >= 0 {
			return errors.New("genesis: coordinators are not sorted by id")
		}
	}
	if len(g.Pools) == 0 || len(g.Pools) > MaxPools {
		return fmt.Errorf("genesis has %d pools, want 1 to %d", len(g.Pools), MaxPools)
	}
	for i := range g.Pools {
		if i > 0 && g.Pools[i-1].Name >= g.Pools[i].Name {
			return errors.New("genesis: pools are not sorted by name")
		}
		if !g.Pools[i].KnownTo(g.Rules) {
			return fmt.Errorf("genesis: pool %q needs rules %d or newer", g.Pools[i].Name, build.RuleRates.Since())
		}
		if err := checkPool(&g.Pools[i], g.pool, g.Rules); err != nil {
			return fmt.Errorf("genesis: %w", err)
		}
	}
	for i := range g.Operators {
		a := &g.Operators[i]
		sorted := slices.IsSortedFunc(a.Members, func(x, y build.Member) int { return wire.Compare32(x.Account, y.Account) })
		if !ValidName(a.Operator) || a.Outside && !g.Rules.Has(build.RuleSpareCapacity) || !sorted || i > 0 && g.Operators[i-1].Operator >= a.Operator {
			return fmt.Errorf("genesis: operator %q has an invalid name, is an outsider under rules that allow none, is out of order, or has unsorted members", a.Operator)
		}
	}
	if g.Drop < 0 || g.Drop > 1<<50 {
		return fmt.Errorf("genesis: the initial grant (drop) of %s credits is out of range", g.Drop)
	}
	if err := g.checkTreasurer(); err != nil {
		return err
	}
	d := g.Digest()
	if err := wire.VerifySignature(g.AdminKey, d[:], g.Signature); err != nil {
		return fmt.Errorf("genesis: the admin's signature: %w", err)
	}
	return nil
}

func (g *Genesis) isTreasurer(f Founder) bool {
	return f.Role == escrow.Treasury && g.Rules.Has(build.RuleTreasurer)
}

// treasurer returns the account of the first treasurer, or zero.
func (g *Genesis) treasurer() ID {
	if i := slices.IndexFunc(g.Founders, g.isTreasurer); i >= 0 {
		return build.AccountID(g.Founders[i].Key)
	}
	return ID{}
}

func (g *Genesis) checkTreasurer() error {
	switch i := slices.IndexFunc(g.Founders, g.isTreasurer); {
	case i < 0:
	case slices.ContainsFunc(g.Founders[i+1:], g.isTreasurer):
		return errors.New("genesis names two treasurers, but a farm can have only one")
	case g.Drop != 0 || g.Params.Treasury == build.TreasuryBurn:
		return errors.New("genesis: a farm with a treasurer must not have an initial grant (drop) or burn the treasury's income")
	}
	return nil
}

// pool returns the pool with the given name.
func (g *Genesis) pool(name string) (*build.Pool, bool) {
	for i := range g.Pools {
		if g.Pools[i].Name == name {
			return &g.Pools[i], true
		}
	}
	return nil, false
}

// ValidName reports whether the name of a node, pool, operator or account is
// safe in a file name and on a terminal. A valid name has 1 to 64 letters,
// digits, ".", "_" or "-", and does not begin with "." or "-".
func ValidName(s string) bool {
	if len(s) < 1 || len(s) > 64 || s[0] == '.' || s[0] == '-' {
		return false
	}
	for _, r := range s {
		letter := r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9'
		if !letter && r != '.' && r != '_' && r != '-' {
			return false
		}
	}
	return true
}
