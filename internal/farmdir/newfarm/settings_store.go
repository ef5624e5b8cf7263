package newfarm

import (
	"cmp"

	"github.com/spf13/pflag"

	"gavel/api/refusal"
	"gavel/coordinator"
	"gavel/coordinator/storage"
	"gavel/internal/node/diskbudget"
)

// Defaults for a new farm: the share of the disk that the store may use, and how long build logs are kept. gavel up
// gets a smaller share, because its workers and its user need the same disk.
const (
	upShare       = "25%"
	machineShare  = "50%"
	newRetainLogs = "30d"
)

// Budget limits the size of a farm's store, and how long files stay in it. Its fields are those of coordinator.Config.
// They are empty for a farm created by a release without these limits, which then retains files as it did before.
type Budget struct {
	// StoreSize, StoreLease and RetainLogs are written as in a coordinator's configuration.
	StoreSize  string `json:"store_size,omitempty"`
	StoreLease string `json:"store_lease,omitempty"`
	RetainLogs string `json:"retain_logs,omitempty"`
}

// Flags adds the flags that set b's fields. share is the default store size, for the help text.
func (b *Budget) Flags(f *pflag.FlagSet, share string) {
	f.StringVar(&b.StoreSize, "store-size", "", "the `SIZE` that the store may take: such as 200GB, 40% of its disk, or unlimited (default "+share+")")
	f.StringVar(&b.StoreLease, "store-lease", "", "the `TIME` for which a file stays after its last use, even if the store is full (default 3h in a new farm)")
	f.StringVar(&b.RetainLogs, "retain-logs", "", "the `TIME` for which the farm keeps what builds printed: forever, 36h, … (default "+newRetainLogs+" in a new farm)")
}

func (b *Budget) check() error {
	if _, err := diskbudget.ParseSize(b.StoreSize); err != nil {
		return refusal.Malformed("--store-size: %v", err)
	}
	if _, err := diskbudget.ParseLease(b.StoreLease); err != nil {
		return refusal.Malformed("--store-lease: %v", err)
	}
	if _, err := storage.ParseRetention(b.RetainLogs); err != nil {
		return refusal.Malformed("--retain-logs: %v", err)
	}
	return nil
}

// resume copies from want each field whose flag was given.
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
	if _, err := storage.ParseRetention(retain); err != nil {
		return refusal.Malformed("--retain: %v", err)
	}
	if _, err := storage.ParseRetention(proofs); err != nil {
		return refusal.Malformed("--retain-proofs: %v", err)
	}
	return nil
}

// keepsForever reports whether a value of --retain means forever. A new farm then gets no size limit for its store, and
// never deletes build logs.
func keepsForever(retain string) bool {
	d, err := storage.ParseRetention(retain)
	return err == nil && d == 0
}

// NewBudget sets the default store size and log retention of a new farm of gavel up. It sets neither if the farm
// retains its files forever.
func (s *Settings) NewBudget() {
	if !keepsForever(s.Retain) {
		s.StoreSize, s.RetainLogs = cmp.Or(s.StoreSize, upShare), cmp.Or(s.RetainLogs, newRetainLogs)
	}
}

func (b Budget) configure(c *coordinator.Config) {
	c.StoreSize, c.StoreLease, c.RetainLogs = b.StoreSize, b.StoreLease, b.RetainLogs
}
