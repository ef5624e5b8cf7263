package assurance

import (
	"cmp"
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
	// Warm says that the run used a cache from earlier builds, which an earlier command may have poisoned.
	Warm bool
	// Revoked says that the worker's key is known to be revoked, so a thief may have used it.
	Revoked bool
}

// Count says how many parties vouch for a result. The result is right if one of them really ran the command with sound tools. That
// holds however often the others have tried a forgery, and whichever workers were absent.
type Count struct {
	// Machines counts the parties, with the builder's. In a pool that draws operators, each operator counts as one machine.
	Machines int `json:"machines"`
	// Operators counts the operators of those machines.
	Operators int `json:"operators"`
	// Hosts counts the computers that those machines report. It is 0 if a machine reports none.
	Hosts int `json:"hosts,omitempty"`
	// Warm and Revoked count the further parties that got the result, but only in a warm run or with a key that is now revoked.
	Warm    int `json:"warm,omitempty"`
	Revoked int `json:"revoked,omitempty"`
}

// CountOf counts the workers that got one result in one build. Never add up the workers of several builds: each build is another try.
func CountOf(vouchers []Voucher) (c Count) {
	parties, operators, hosts := map[string]bool{}, map[string]bool{}, map[uint64]bool{}
	for _, v := range vouchers {
		if v.Warm || v.Revoked || parties[v.Party] {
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
		default:
			c.Warm++
		}
		parties[v.Party] = true
	}
	return c
}

// Validators returns how many parties vouch besides the first. So many liars cannot have forged the result.
func (c Count) Validators() int { return max(0, c.Machines-1) }

// Demand returns an error that wraps ErrTooFew, unless so many parties vouch besides the first.
func (c Count) Demand(validators int) error {
	if c.Validators() >= validators {
		return nil
	}
	return lacks(ErrTooFew, ": it has %v, but --validators %d demands %d machines", c, validators, validators+1)
}

// Weakest returns the count of a file that needs the steps with the counts a and b. A nil count stands for no steps.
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
	if remarks == nil {
		return text
	}
	return text + " (" + strings.Join(remarks, "; ") + ")"
}
