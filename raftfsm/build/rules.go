package build

import (
	"fmt"

	"gavel/raftfsm/wire"
)

// Rules is the number of a version of the market's rules. Rules never change in place,
// because an old log must always give the same state. A change gets a new number, and
// the admin switches a farm to it. A build keeps the rules under which it was
// submitted.
type Rules uint32

// The versions. Numbers are append-only.
const (
	// RulesFirst are the rules of farms that were founded before rules had numbers.
	RulesFirst Rules = 1
	// RulesRepeat protect honest workers from builds that are not deterministic. A worker
	// loses its stake only if it repeats its result and all others have another. Runs that
	// hit a limit cost nothing. A result that nobody could store is paid all the same.
	RulesRepeat Rules = 2
	// RulesStated judge and pay as RulesRepeat do. Only statements about builds have
	// another form (verify/attest, FormStated): the summary of a command that failed says
	// FAILED.
	RulesStated Rules = 3
	// RulesDependencies judge, pay and state as RulesStated do. Actions may list packages
	// among their inputs, and provenance names them (api/action).
	RulesDependencies Rules = 4
	// RulesGrowth judge, pay and state as RulesDependencies do, and keep a build from costing
	// more on a large farm. At most MaxInvited workers, drawn at random, may bid for it. The
	// hash of the farm state has its lists of workers as records of their own, so that not
	// every step of a build hashes the name of every worker.
	RulesGrowth Rules = 5
	// RulesSecured keep a coalition of dishonest operators and requesters from gaining by the
	// market. Nobody can lock up the stake of those who might be drawn, take a rival's stake
	// for less than an ordinary build costs, or lease the farm away from everybody else
	// (docs/PROTOCOL.md, 9.2).
	RulesSecured Rules = 6
	// RulesOperated add what the admin of a farm of many machines needs, such as kinds of machines
	// (docs/PROTOCOL.md, 9.4).
	RulesOperated Rules = 7
	// RulesGuarded keep decoy builds from raising prices, and charge a worker that delays or disputes
	// a build what that costs (docs/PROTOCOL.md, 9.6).
	RulesGuarded Rules = 8
	// NewestRules are the newest rules that this binary knows. New farms begin with them.
	NewestRules = RulesGuarded
)

// flagRules is the bit of a flag byte that says that the number of rules follows.
// Records under the first rules do not have it, so their encoding is the same as
// before.
const flagRules = 2

// CodeFlags codes a boolean and the rules: one byte, and four more if the rules are not
// the first.
func CodeFlags(c *wire.Coder, flag *bool, rules *Rules) {
	var flags uint8
	if *flag {
		flags = 1
	}
	if *rules > RulesFirst {
		flags |= flagRules
	}
	c.U8(&flags)
	if flags > 1|flagRules {
		c.Refuse("flags %#x, this binary knows %#x", flags, 1|flagRules)
		return
	}
	if c.Decoding() && c.Err() == nil {
		*flag, *rules = flags&1 != 0, 0
	}
	if flags&flagRules == 0 {
		return
	}
	c.U32((*uint32)(rules))
	if c.Decoding() && c.Err() == nil && *rules <= RulesFirst {
		c.Refuse("rules %d are written by leaving them out", *rules)
	}
}

// SetRules switches a farm to newer rules, from this entry on. Sender is the admin.
type SetRules struct {
	Rules Rules
	// Known are the signatures of all coordinators over RulesBytes, ascending. They show
	// that every coordinator knows these rules. One that does not know them would apply
	// the old ones and reach another state.
	Known  []Vouch
	Reason string
}

// Code is the canonical encoding.
func (m *SetRules) Code(c *wire.Coder) {
	c.U32((*uint32)(&m.Rules))
	wire.Records(c, &m.Known, 64)
	c.String(&m.Reason, MaxReasonBytes)
}

// RulesBytes is what a coordinator signs to say that it knows rules: the 32 bytes of
// H("rules" ‖ cluster ‖ rules).
func RulesBytes(cluster ID, rules Rules) []byte {
	h := wire.NewHasher("rules").Fixed(cluster).U64(uint64(rules)).Sum()
	return h[:]
}

// CheckRules returns an error if this binary does not know the rules.
func CheckRules(r Rules) error {
	if r > NewestRules {
		return fmt.Errorf("this release of gavel knows rules up to %d, not rules %d: they need a newer release", NewestRules, r)
	}
	return nil
}
