package raftfsm

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"

	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// A client recognises a farm by the genesis: it decodes and validates it, compares its digest with the
// cluster's id, and then trusts its coordinators. Released clients refuse a genesis of rules that they do
// not know. So a genesis with build.RuleGenesisEnvelope is encoded as its envelope, which is a valid genesis
// of rules 1 with the same keys and parameters. The envelope's founders carry all the rest as bytes,
// so digest and signature cover those too. No state machine starts from an envelope that it cannot open.

const (
	envelopeRules = build.Rules(0) // build.RulesFirst as it is decoded, which every release knows
	envelopePool  = "envelope"     // a valid genesis needs a pool

	// envelopeNote is a message for releases that know only rules 1 to 9. Such a release can read only the outer,
	// old-format part of the genesis (the envelope, see Genesis.Code). The message is stored there as the first founder's
	// name. It is not a valid name, so the release refuses to run or audit the farm, and prints the message in its error.
	envelopeNote = "this farm has rules %d and needs a newer gavel"
)

// enclosed encodes the part of a genesis that an envelope (see Genesis.Code) carries in its founders' key fields. Later
// rules may add fields at its end.
type enclosed struct{ *Genesis }

func (e enclosed) Code(c *wire.Coder) {
	e.Rules.Code(c)
	wire.Records(c, &e.Pools, MaxPools)
	wire.Records(c, &e.Founders, build.MaxWorkers)
	wire.Records(c, &e.Operators, build.MaxWorkers)
}

// envelope returns the outer genesis that wraps g and is encoded instead of g, so that older clients can read it. Under
// rules 1 to 9 it returns g itself.
func (g *Genesis) envelope() *Genesis {
	if !g.Rules.Has(build.RuleGenesisEnvelope) {
		return g
	}
	e := *g
	e.Rules, e.Founders, e.Operators = envelopeRules, nil, nil
	e.Pools = []build.Pool{{Name: envelopePool, Lane: build.LaneHouse, Domain: build.DomainMachine}}
	for part := range slices.Chunk(wire.Encode(enclosed{g}), maxKeyBytes) {
		e.Founders = append(e.Founders, Founder{Key: part})
	}
	e.Founders[0].Name = fmt.Sprintf(envelopeNote, g.Rules)
	return &e
}

// enclosedRules returns the rules version of the genesis that is wrapped in the envelope g. ok is false if g is not an
// envelope.
func (g *Genesis) enclosedRules() (rules build.Rules, ok bool) {
	if g.Rules != envelopeRules || len(g.Founders) == 0 || g.Founders[0].Role != 0 || len(g.Founders[0].Key) < 4 {
		return 0, false
	}
	return build.Rules(binary.BigEndian.Uint32(g.Founders[0].Key)), true
}

// unwrapEnvelope replaces a decoded envelope with the genesis that is wrapped in it. If this binary does not know the wrapped
// genesis's rules, g remains the envelope, so that a client can still recognise the farm.
func (g *Genesis) unwrapEnvelope() error {
	if g.Rules.Has(build.RuleGenesisEnvelope) {
		return fmt.Errorf("a genesis of rules %d must be in an envelope", g.Rules)
	}
	if rules, ok := g.enclosedRules(); !ok || build.CheckRules(rules) != nil {
		return nil
	}
	var parts []byte
	for _, f := range g.Founders {
		parts = append(parts, f.Key...)
	}
	inner := *g
	inner.Pools, inner.Founders, inner.Operators = nil, nil, nil
	if err := wire.Decode(parts, enclosed{&inner}); err != nil {
		return err
	}
	if !bytes.Equal(wire.Encode(unsigned{&inner}), wire.Encode(unsigned{g})) {
		return fmt.Errorf("the envelope does not match the genesis of rules %d in it", inner.Rules)
	}
	*g = inner
	return nil
}

// checkUnwrapped returns an error if g is still an envelope, because this binary does not know the rules of the genesis
// that is wrapped in it.
func (g *Genesis) checkUnwrapped() error {
	rules, _ := g.enclosedRules()
	return build.CheckRules(rules)
}
