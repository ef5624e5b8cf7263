package assurance

import (
	"cmp"
	"fmt"
	"strings"

	"gavel/internal/base/plural"
)

// Voucher is a worker that says it got a result.
type Voucher struct {
	// Party is the name under which the pool draws the worker: its machine or its operator.
	Party    string
	Operator string
	// Host identifies the computer that the worker reports. It is 0 if the worker reports none.
	Host uint64
	// Pretended says that the worker counts as a machine although it shares its computer, because the reader accepts its
	// trial farm.
	Pretended bool
	// Warm says that the run used a cache from earlier builds, which an earlier command may have poisoned.
	Warm bool
	// Revoked says that the worker's key is known to be revoked, so a thief may have used it.
	Revoked bool
}

// Count is the number of parties (machines or operators) that vouch for a result. The result is correct if at least one
// of these parties really ran the command with sound tools. This guarantee does not depend on how often the other
// parties have tried a forgery, or on which workers were absent.
type Count struct {
	// Machines is the number of parties, including the builder's. In a pool that draws operators, each operator counts as
	// one machine. Parties that report the same computer count once.
	Machines int `json:"machines"`
	// Operators is the number of operators that run the counted machines.
	Operators int `json:"operators"`
	// Hosts is the number of distinct computers that the counted machines report. It is 0 if any machine reports no
	// computer.
	Hosts int `json:"hosts,omitempty"`
	// The following fields count the parties that got the result, but are left out of Machines. Warm counts those that got
	// it only with a cache from earlier builds. Revoked counts those that got it only with a key that has since been
	// revoked. Shared counts those that got it only on the computer of a counted party.
	Warm    int `json:"warm,omitempty"`
	Revoked int `json:"revoked,omitempty"`
	Shared  int `json:"shared,omitempty"`
}

// CountOf counts the independent parties among the workers that got one result in one build.
//
// Never pass the workers of several builds together. A forger can submit a build again and again, so each build is a
// separate try.
func CountOf(vouchers []Voucher) (c Count) {
	parties, operators, hosts := map[string]bool{}, map[string]bool{}, map[uint64]bool{}
	for _, v := range vouchers {
		shared := v.Host != 0 && hosts[v.Host] && !v.Pretended
		if v.Warm || v.Revoked || shared || parties[v.Party] {
			continue
		}
		parties[v.Party] = true
		operators[v.Operator] = true
		hosts[v.Host] = true
	}
	c.Machines = len(parties)
	c.Operators = len(operators)
	if !hosts[0] {
		c.Hosts = len(hosts)
	}
	for _, v := range vouchers {
		switch {
		case parties[v.Party]:
		case v.Revoked:
			c.Revoked++
		case v.Warm:
			c.Warm++
		default:
			c.Shared++
		}
		parties[v.Party] = true
	}
	return c
}

// Validators returns the number of parties that vouch for the result, minus one. A group of that many dishonest parties
// is too small to have forged the result.
func (c Count) Validators() int { return max(0, c.Machines-1) }

// Demand returns an error that wraps ErrTooFew if c.Validators() is less than validators.
func (c Count) Demand(validators int) error {
	if c.Validators() >= validators {
		return nil
	}
	return lacks(ErrTooFew, ": it has %v, but the check demands %d machines", c, validators+1)
}

// Weakest combines the counts of two steps into the count of a file that depends on both steps. It takes the lower
// number of machines and the lower number of operators. If a or b is nil, Weakest returns the other count.
func Weakest(a, b *Count) *Count {
	if a == nil || b == nil {
		return cmp.Or(a, b)
	}
	if b.Machines < a.Machines {
		a, b = b, a
	}
	least := *a
	least.Operators = min(a.Operators, b.Operators)
	if b.Hosts > 0 && b.Hosts < cmp.Or(a.Hosts, a.Machines) {
		least.Hosts = b.Hosts
	}
	return &least
}

// CountIn returns a phrase that gives the count c of a step, such as "3 machines of 1 operator in the weakest step".
func CountIn(c *Count, step string) string {
	if c.Machines == 0 {
		return fmt.Sprintf("%v vouches for the result of %s", c, step)
	}
	return fmt.Sprintf("%v in %s", c, step)
}

// String returns a phrase such as "3 machines of 1 operator", so that all reports use the same words. It never says "independent",
// because a worker chooses its machine's name.
func (c Count) String() string {
	text := plural.Count(c.Machines, "machine") + " of " + plural.Count(c.Operators, "operator")
	if c.Machines == 0 {
		text = "no machine"
	}
	var remarks []string
	switch {
	case c.Hosts == 0 || c.Hosts >= c.Machines:
	case c.Hosts == 1:
		remarks = append(remarks, "all on one host")
	default:
		remarks = append(remarks, "on "+plural.Count(c.Hosts, "host"))
	}
	if c.Warm > 0 {
		remarks = append(remarks, "not counting "+plural.Count(c.Warm, "warm run"))
	}
	if c.Revoked > 0 {
		remarks = append(remarks, "not counting "+plural.Count(c.Revoked, "revoked key"))
	}
	if c.Shared > 0 {
		remarks = append(remarks, "not counting "+plural.Count(c.Shared, "more worker")+" on the same computer")
	}
	if remarks == nil {
		return text
	}
	return text + " (" + strings.Join(remarks, "; ") + ")"
}
