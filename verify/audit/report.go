package audit

import (
	"encoding/hex"
	"errors"
	"fmt"
)

// ErrUnusable says that there is no log to audit: give another directory or address.
var ErrUnusable = errors.New("not a log that can be audited")

// Deviation is a place where the log differs from what it must contain.
type Deviation struct {
	// Leaf is the index of the leaf concerned. It is null for everything else, such as the
	// checkpoint or a file that the log does not need.
	Leaf  *uint64 `json:"leaf"`
	Field string  `json:"field"`
	Want  string  `json:"want"` // what the replay, or the rest of the log, demands
	Got   string  `json:"got"`  // what the log has
}

func (d *Deviation) String() string {
	where := "beside the log"
	if d.Leaf != nil {
		where = fmt.Sprintf("leaf %d", *d.Leaf)
	}
	return fmt.Sprintf("%s: %s: want %s, got %s", where, d.Field, d.Want, d.Got)
}

// Report is the result of an audit. Its numbers count what was checked.
type Report struct {
	Cluster   string   `json:"cluster"` // id, in hex: the digest of the genesis
	Origin    string   `json:"origin"`  // the log's name
	Root      string   `json:"root"`    // of the checkpoint, in hex
	Cosigners []string `json:"cosigners"`
	// Rosters counts the changes of members.
	Rosters   uint64 `json:"rosters,omitempty"`
	Simulated bool   `json:"simulated"`
	// Recoveries are the accepted ones, oldest first.
	Recoveries []Recovery `json:"recoveries,omitempty"`

	Leaves      uint64 `json:"leaves"`
	Builds      uint64 `json:"builds"` // with a result: verification summaries
	Undelivered uint64 `json:"undelivered_builds"`
	Withdrawn   uint64 `json:"withdrawn_builds"` // builds whose result a challenge refuted
	Epochs      uint64 `json:"epochs"`
	Entries     uint64 `json:"entries"` // of the replicated log
	Commands    uint64 `json:"commands"`
	Auctions    uint64 `json:"auctions"`  // cleared: of builds, of batch epochs, of leases
	Draws       uint64 `json:"draws"`     // made from a signature of the group
	Transfers   uint64 `json:"transfers"` // movements of money
	Receipts    uint64 `json:"receipts"`  // found in the log
	// Resumed is how many leaves an earlier audit had checked; 0 if there was none. It is not part
	// of the findings, so JSON omits it.
	Resumed uint64 `json:"-"`
	// Unpublished counts the last epochs, whose entries are still secret.
	Unpublished uint64 `json:"unpublished_epochs"`

	// Books is set in a farm with a treasurer.
	Books *Books `json:"books,omitempty"`

	// Outvoted are the workers whose direct answers were outvoted.
	Outvoted []Outvoted `json:"outvoted,omitempty"`

	Deviations     []Deviation `json:"deviations"`
	MoreDeviations uint64      `json:"more_deviations,omitempty"`
	// Stopped says where and why the replay ended before the log did.
	Stopped   string   `json:"stopped,omitempty"`
	Warnings  []string `json:"warnings"`
	NotProven []string `json:"not_proven"`
}

// Recovery is a place where the admin let one coordinator go on without the others. What the farm did after
// Entry, Builds and KeptMillis may be lost.
type Recovery struct {
	ID         string `json:"id"`
	Leaf       uint64 `json:"leaf"`
	Entry      uint64 `json:"entry"`
	Builds     uint64 `json:"builds"`
	KeptMillis int64  `json:"kept_millis"` // since 1970
	Reason     string `json:"reason"`
}

// Clean reports whether nothing deviates.
func (r *Report) Clean() bool { return len(r.Deviations) == 0 }

// deviate adds a deviation of a leaf.
func (r *Report) deviate(leaf uint64, field, want, got string) {
	r.add(Deviation{Leaf: &leaf, Field: field, Want: want, Got: got})
}

// beside adds a deviation that concerns no leaf.
func (r *Report) beside(field, want, got string) {
	r.add(Deviation{Field: field, Want: want, Got: got})
}

func (r *Report) add(d Deviation) {
	if len(r.Deviations) >= MaxDeviations {
		r.MoreDeviations++
		return
	}
	d.Field, d.Want, d.Got = shown(d.Field), shown(d.Want), shown(d.Got)
	r.Deviations = append(r.Deviations, d)
}

func (r *Report) warn(format string, args ...any) {
	r.Warnings = append(r.Warnings, fmt.Sprintf(format, args...))
}

// shown makes text from the log safe to print: short, and without control characters.
func shown(s string) string {
	short := false
	if len(s) > maxShown {
		s, short = s[:maxShown], true
	}
	for _, c := range []byte(s) {
		if c < ' ' || c > '~' {
			s = fmt.Sprintf("%q", s)
			break
		}
	}
	if short {
		s += "…"
	}
	return s
}

func hexOf(b [32]byte) string { return hex.EncodeToString(b[:]) }
