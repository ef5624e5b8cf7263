package audit

import (
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"

	"gavel/internal/base/printable"
	"gavel/internal/proof/requirement"
)

// ErrUnusable says that the audit cannot run, for example because the log is missing or an input file is invalid.
var ErrUnusable = errors.New("cannot audit the log")

// Deviation is a violation that the audit found: a value in the log differs from the expected value.
type Deviation struct {
	// Leaf is the index of the affected leaf. It is null if the violation is elsewhere,
	// such as in the checkpoint or in a file that the log does not need.
	Leaf  *uint64 `json:"leaf"`
	Field string  `json:"field"`
	Want  string  `json:"want"` // the value that the replay or the rest of the log requires
	Got   string  `json:"got"`  // the value in the log
}

func (d *Deviation) String() string {
	where := "beside the log"
	if d.Leaf != nil {
		where = fmt.Sprintf("leaf %d", *d.Leaf)
	}
	return fmt.Sprintf("%s: %s: want %s, got %s", where, d.Field, d.Want, d.Got)
}

// Report is the result of an audit. Its counters give the number of replayed items of each kind. Newer counts the items
// that the replay did not reach.
type Report struct {
	Cluster   string   `json:"cluster"` // the cluster's id (the digest of its genesis), in hex
	Origin    string   `json:"origin"`  // the log's name
	Root      string   `json:"root"`    // the checkpoint's root, in hex
	Cosigners []string `json:"cosigners"`
	// Rosters counts the roster changes.
	Rosters   uint64 `json:"rosters,omitempty"`
	Simulated bool   `json:"simulated"`
	// Recoveries lists the accepted recoveries, oldest first.
	Recoveries []Recovery `json:"recoveries,omitempty"`

	Leaves      uint64 `json:"leaves"` // all leaves under the checkpoint, also the newer ones
	Builds      uint64 `json:"builds"` // builds that delivered a result; each has a verification summary
	Undelivered uint64 `json:"undelivered_builds"`
	Withdrawn   uint64 `json:"withdrawn_builds"` // builds whose result a challenge refuted
	Epochs      uint64 `json:"epochs"`
	Entries     uint64 `json:"entries"` // entries of the Raft log
	Commands    uint64 `json:"commands"`
	Auctions    uint64 `json:"auctions"`  // auctions that were cleared: for builds, for batches and for leases
	Draws       uint64 `json:"draws"`     // random draws that were derived from a beacon signature
	Transfers   uint64 `json:"transfers"` // movements of money
	Receipts    uint64 `json:"receipts"`  // receipts whose commands were found in the log
	// Resumed is the number of leaves that an earlier audit had checked, or 0 if this audit did not resume. JSON omits it,
	// because it is not a finding about the log.
	Resumed uint64 `json:"-"`
	// Start says where the replay began. It is set only with Options.Period; the counters then cover only a part of the log.
	Start *Start `json:"-"`
	// Unpublished is the number of epochs at the end of the log whose entries the farm has not published yet.
	Unpublished uint64 `json:"unpublished_epochs"`
	Newer       Newer  `json:"newer"`

	// Books holds the money totals. It is set only if the farm has a treasurer, who handles deposits and payouts.
	Books *Books `json:"books,omitempty"`

	// Outvoted lists the workers that gave a direct (not yet verified) answer that was later contradicted.
	Outvoted []Outvoted `json:"outvoted,omitempty"`

	Deviations     []Deviation `json:"deviations"`
	MoreDeviations uint64      `json:"more_deviations,omitempty"`
	// Stopped says where and why the replay stopped before the end of the log.
	Stopped   string   `json:"stopped,omitempty"`
	Warnings  []string `json:"warnings"`
	NotProven []string `json:"not_proven"`
	// Unconfirmed lists the reasons why the audit does not pass even without a violation, such as a receipt that could
	// not be checked. Each reason names its cure.
	Unconfirmed []string `json:"unconfirmed,omitempty"`

	// unnamed is true if only the log itself says which farm it belongs to.
	unnamed bool

	// reveals counts the revealed results that were compared with their commitments. It covers only the builds that this
	// run replayed, because an audit's saved state does not include this counter.
	reveals reveals
}

// Recovery describes a disaster recovery, in which the admin let one coordinator continue without the others. Entry, Builds and
// KeptMillis are the Raft index, build count and time of the last state that was kept. Later activity may be lost.
type Recovery struct {
	ID         string `json:"id"`
	Leaf       uint64 `json:"leaf"`
	Entry      uint64 `json:"entry"`
	Builds     uint64 `json:"builds"`
	KeptMillis int64  `json:"kept_millis"` // Unix time in milliseconds
	Reason     string `json:"reason"`
}

// Clean reports whether the audit has passed: Deviations and Unconfirmed are both empty.
func (r *Report) Clean() bool { return r.Verdict() == requirement.Verified }

// Verdict returns the result of the audit. The report's JSON has it as "verdict".
func (r *Report) Verdict() requirement.Verdict {
	switch {
	case !r.noViolation():
		return requirement.Failed
	case len(r.Unconfirmed) > 0:
		return requirement.Unconfirmed
	}
	return requirement.Verified
}

// MarshalJSON returns the report's fields and its verdict.
func (r *Report) MarshalJSON() ([]byte, error) {
	type fields Report
	return json.Marshal(struct {
		Verdict requirement.Verdict `json:"verdict"`
		*fields
	}{r.Verdict(), (*fields)(r)})
}

func (r *Report) noViolation() bool { return len(r.Deviations) == 0 }

func (r *Report) fallShort(format string, args ...any) {
	r.Unconfirmed = append(r.Unconfirmed, fmt.Sprintf(format, args...))
}

func (r *Report) deviate(leaf uint64, field, want, got string) {
	r.add(Deviation{Leaf: &leaf, Field: field, Want: want, Got: got})
}

// deviateOutsideLeaves adds a violation that concerns no leaf, such as one in the checkpoint.
func (r *Report) deviateOutsideLeaves(field, want, got string) {
	r.add(Deviation{Field: field, Want: want, Got: got})
}

func (r *Report) add(d Deviation) {
	if len(r.Deviations) >= MaxDeviations {
		r.MoreDeviations++
		return
	}
	d.Field, d.Want, d.Got = shownText(d.Field), shownText(d.Want), shownText(d.Got)
	r.Deviations = append(r.Deviations, d)
}

func (r *Report) warn(format string, args ...any) {
	r.Warnings = append(r.Warnings, fmt.Sprintf(format, args...))
}

// shownText shortens a text from the log, and makes it safe to print.
func shownText(s string) string {
	if len(s) > maxShown {
		return printable.Phrase(s[:maxShown]) + "…"
	}
	return printable.Phrase(s)
}

func hexOf(b [32]byte) string { return hex.EncodeToString(b[:]) }
