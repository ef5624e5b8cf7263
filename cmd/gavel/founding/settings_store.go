package founding

import (
	"cmp"

	"github.com/spf13/pflag"

	"gavel/api/refusal"
	"gavel/coordinator"
	"gavel/coordinator/retention"
	"gavel/internal/node/budget"
)

// What new farms get unless they are told otherwise. gavel up shares its disk with its workers and its user.
const (
	upShare       = "25%"
	machineShare  = "50%"
	newRetainLogs = "30d"
)

// Budget bounds a farm's store. Its fields are those of coordinator.Config. Farms of releases that knew no budget
// have empty fields, and keep what they kept.
type Budget struct {
	// StoreSize, StoreLease and RetainLogs are written as in a coordinator's configuration.
	StoreSize  string `json:"store_size,omitempty"`
	StoreLease string `json:"store_lease,omitempty"`
	RetainLogs string `json:"retain_logs,omitempty"`
}

// Flags adds the flags that set b. share says which size the store has without them.
func (b *Budget) Flags(f *pflag.FlagSet, share string) {
	f.StringVar(&b.StoreSize, "store-size", "", "the `SIZE` that the store may take: such as 200GB, 40% of its disk, or unlimited (default "+share+")")
	f.StringVar(&b.StoreLease, "store-lease", "", "the `TIME` for which a file stays after its last use, even if the store is full (default 3h in a new farm)")
	f.StringVar(&b.RetainLogs, "retain-logs", "", "the `TIME` for which the farm keeps what builds printed: forever, 36h, … (default "+newRetainLogs+" in a new farm)")
}

func (b *Budget) check() error {
	if _, err := budget.ParseSize(b.StoreSize); err != nil {
		return refusal.Malformed("--store-size: %v", err)
	}
	if _, err := budget.ParseLease(b.StoreLease); err != nil {
		return refusal.Malformed("--store-lease: %v", err)
	}
	if _, err := retention.Parse(b.RetainLogs); err != nil {
		return refusal.Malformed("--retain-logs: %v", err)
	}
	return nil
}

// resume takes from want what a flag has set.
func (b *Budget) resume(want *Budget, given func(flag string) bool) {
	if given("store-size") {
		b.StoreSize = want.StoreSize
	}
	if given("store-lease") {
		b.StoreLease = want.StoreLease
	}
	if given("retain-logs") {
		b.RetainLogs = want.RetainLogs
	}
}

func checkRetention(retain, proofs string) error {
	if _, err := retention.Parse(retain); err != nil {
		return refusal.Malformed("--retain: %v", err)
	}
	if _, err := retention.Parse(proofs); err != nil {
		return refusal.Malformed("--retain-proofs: %v", err)
	}
	return nil
}

// keepsForever reports whether a value of --retain is forever. A new farm then gets no size, and keeps its logs.
func keepsForever(retain string) bool {
	d, err := retention.Parse(retain)
	return err == nil && d == 0
}

// NewBudget gives a new farm of gavel up its budget. A farm that is told to keep its files for ever gets none.
func (s *Settings) NewBudget() {
	if !keepsForever(s.Retain) {
		s.StoreSize, s.RetainLogs = cmp.Or(s.StoreSize, upShare), cmp.Or(s.RetainLogs, newRetainLogs)
	}
}

func (b Budget) configure(c *coordinator.Config) {
	c.StoreSize, c.StoreLease, c.RetainLogs = b.StoreSize, b.StoreLease, b.RetainLogs
}
