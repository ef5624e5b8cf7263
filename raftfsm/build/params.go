package build

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// TreasuryRule says what happens to the treasury's income.
type TreasuryRule uint8

// These are the rules for the treasury's income.
const (
	TreasuryKeep TreasuryRule = 1
	TreasuryBurn TreasuryRule = 2
	// TreasurySmooth shares the income equally among the workers that are present, because
	// all of them may be drawn as validators.
	TreasurySmooth TreasuryRule = 3
)

var treasuryNames = [...]string{TreasuryKeep: "keep", TreasuryBurn: "burn", TreasurySmooth: "smooth"}

func (r TreasuryRule) String() string {
	if int(r) < len(treasuryNames) {
		return treasuryNames[r]
	}
	return fmt.Sprintf("treasury-%d", uint8(r))
}

// ParseTreasuryRule parses "keep", "burn" or "smooth".
func ParseTreasuryRule(text string) (TreasuryRule, error) {
	for r := TreasuryKeep; r <= TreasurySmooth; r++ {
		if text == r.String() {
			return r, nil
		}
	}
	return 0, fmt.Errorf("treasury rule %q: want keep, burn or smooth", text)
}

// Params are a cluster's constants, fixed by genesis. Times are milliseconds
// of farm time, amounts micro-credits, shares parts per million.
type Params struct {
	TickMillis        int64 // how often the leader advances farm time while a deadline is pending
	BiddingMillis     int64 // how long commitments are taken
	RevealMillis      int64 // how long they may be opened
	AuctioneerMillis  int64 // how long a drawn auctioneer may take for each of its acts
	LeaseMillis       int64 // a worker that is silent for so long loses its assignment
	GraceMillis       int64 // added to the build's timeout for an assignment's bound
	MillisPerMB       int64 // added to bounds for each MB moved
	UploadMillis      int64 // an uploader's bound, before MillisPerMB
	MaxDeadlineMillis int64 // how far ahead a build's deadline may lie
	PanelGapMillis    int64 // panel starts at least this long after the last first-round start
	RetryMillis       int64 // pause before an auction without bids is tried again
	UnbondMillis      int64 // how long withdrawn stake stays locked
	EpochMillis       int64 // how long the log's epochs gather entries
	AuctioneerFee     escrow.Credits
	ValidatorFee      escrow.Credits
	UploadFee         escrow.Credits
	ChallengeBond     escrow.Credits // lost by an account that challenges a result that is then upheld
	GammaPPM          uint32         // assumed share of colluding domains
	PMaxPPM           uint32         // acceptable chance that all drawn validators collude
	Treasury          TreasuryRule
}

// SlowLineMillisPerMB is the MillisPerMB of a new farm with prices. It allows for a seller's line of 1 Mbit/s.
const SlowLineMillisPerMB = 8_000

// DefaultParams are the constants that farms have unless their founder chooses others.
func DefaultParams() Params {
	return Params{
		TickMillis: 100, BiddingMillis: 300, RevealMillis: 30_000, AuctioneerMillis: 2_000,
		LeaseMillis: 5_000, GraceMillis: 60_000, MillisPerMB: 1_000, UploadMillis: 60_000,
		MaxDeadlineMillis: 24 * 3_600_000, PanelGapMillis: 2_000, RetryMillis: 1_000, UnbondMillis: 48 * 3_600_000, EpochMillis: 2_000,
		AuctioneerFee: 100_000, ValidatorFee: 1_000_000, UploadFee: 1_000_000, ChallengeBond: 10_000_000,
		GammaPPM: 250_000, PMaxPPM: 100_000, Treasury: TreasuryKeep,
	}
}

// Code encodes or decodes the value in its canonical form.
func (p *Params) Code(c *wire.Coder) {
	for _, v := range []*int64{&p.TickMillis, &p.BiddingMillis, &p.RevealMillis, &p.AuctioneerMillis, &p.LeaseMillis,
		&p.GraceMillis, &p.MillisPerMB, &p.UploadMillis, &p.MaxDeadlineMillis, &p.PanelGapMillis, &p.RetryMillis, &p.UnbondMillis, &p.EpochMillis} {
		c.I64(v)
	}
	for _, v := range []*escrow.Credits{&p.AuctioneerFee, &p.ValidatorFee, &p.UploadFee, &p.ChallengeBond} {
		c.I64((*int64)(v))
	}
	c.U32(&p.GammaPPM)
	c.U32(&p.PMaxPPM)
	c.U8((*uint8)(&p.Treasury))
}

// Validate refuses values out of range.
func (p *Params) Validate() error {
	for _, v := range []struct {
		name  string
		value int64
	}{
		{"tick", p.TickMillis}, {"bidding", p.BiddingMillis}, {"reveal", p.RevealMillis}, {"auctioneer", p.AuctioneerMillis},
		{"lease", p.LeaseMillis}, {"grace", p.GraceMillis}, {"upload", p.UploadMillis}, {"max deadline", p.MaxDeadlineMillis},
		{"retry", p.RetryMillis}, {"unbond", p.UnbondMillis}, {"epoch", p.EpochMillis},
	} {
		if v.value <= 0 || v.value > 1<<40 {
			return fmt.Errorf("%s is %d ms, want above 0 and at most 2^40", v.name, v.value)
		}
	}
	if p.MillisPerMB < 0 || p.MillisPerMB > 1<<20 || p.PanelGapMillis < 0 || p.PanelGapMillis > 1<<40 {
		return errors.New("the time per MB must be 0 to 2^20 ms, and the panel gap must be 0 to 2^40 ms")
	}
	for _, v := range []escrow.Credits{p.AuctioneerFee, p.ValidatorFee, p.UploadFee, p.ChallengeBond} {
		if v < 0 || v > 1<<50 {
			return fmt.Errorf("a fee or bond of %s credits is out of range", v)
		}
	}
	if p.GammaPPM > 1_000_000 || p.PMaxPPM > 1_000_000 {
		return errors.New("gamma and p_max are in parts per million and must be at most 1000000")
	}
	if p.Treasury < TreasuryKeep || p.Treasury > TreasurySmooth {
		return fmt.Errorf("unknown treasury rule %d", p.Treasury)
	}
	return nil
}

// Coordinator is a member of the cluster.
type Coordinator struct {
	ID       ID // its account: SHA-256 of Key
	Name     string
	Operator string
	Key      []byte // PKIX DER of its signing key
	SealKey  []byte // its X25519 public key, 32 bytes, to which openings are sealed
}

// Code encodes or decodes the value in its canonical form.
func (m *Coordinator) Code(c *wire.Coder) {
	c.Bytes32(&m.ID)
	c.String(&m.Name, MaxNameBytes)
	c.String(&m.Operator, MaxNameBytes)
	c.Blob(&m.Key, 512)
	c.Blob(&m.SealKey, 32)
}

// Worker is a registered worker.
type Worker struct {
	ID        ID
	Name      string
	Pool      string
	Operator  string
	Machine   string
	Class     string
	Platforms []string // roots it offers, sorted: "host", PlatformImages, or image digests
	// MinFee is the lowest validator's fee that the worker accepts.
	MinFee escrow.Credits
	// Absent is true if the worker let an assignment time out or gave one up, and has sent no command since. Revoking the
	// worker's key and recovering the farm set it too. An absent worker is not eligible for builds, and draws skip it
	// without pay or penalty.
	Absent bool
	// Draining is true if the worker takes no new work.
	Draining bool
	// Slots is how many builds the worker can run at once.
	Slots uint32
	// Engaged is the number of the worker's unfinished assignments. Assignments that wait for idle time do not count.
	Engaged uint32
	// LeasedTo is the account that has leased the worker, which then builds only for that account. It is zero if the worker
	// is not leased.
	LeasedTo ID
}

// Code encodes or decodes the value in its canonical form.
func (w *Worker) Code(c *wire.Coder) {
	c.Bytes32(&w.ID)
	c.String(&w.Name, MaxNameBytes)
	c.String(&w.Pool, MaxNameBytes)
	c.String(&w.Operator, MaxNameBytes)
	c.String(&w.Machine, MaxNameBytes)
	c.String(&w.Class, MaxClassBytes)
	c.Strings(&w.Platforms, MaxPlatforms, MaxPlatformBytes)
	c.I64((*int64)(&w.MinFee))
	c.Bool(&w.Absent)
	c.Bool(&w.Draining)
	c.U32(&w.Slots)
	c.U32(&w.Engaged)
	c.Bytes32(&w.LeasedTo)
}

// DomainIn returns the independent party (domain) that the worker belongs to in pool p: its machine or its operator,
// depending on p.Domain.
func (w *Worker) DomainIn(p *Pool) string {
	if p.Domain == DomainMachine {
		return w.Machine
	}
	return w.Operator
}

// Serves reports whether the worker may build for an account. It may unless it is leased to another account.
func (w *Worker) Serves(requester ID) bool { return w.LeasedTo == (ID{}) || w.LeasedTo == requester }

// In reports whether the worker serves pool p. It does if it is registered in p. It also does if p shares the workers
// of the worker's own pool, and accepts its operator and class.
func (w *Worker) In(p *Pool) bool {
	return w.Pool == p.Name || p.Shares != "" && w.Pool == p.Shares && p.TakesOperator(w.Operator) && p.TakesClass(w.Class)
}

// Idle reports whether the worker has a free slot and takes work.
func (w *Worker) Idle() bool { return !w.Absent && !w.Draining && w.Engaged < w.Slots }

// These are the platforms that are not image digests. PlatformHost is the machine's own root file system.
// PlatformImages is offered by workers that run any image in the farm's store.
const (
	PlatformHost   = "host"
	PlatformImages = "images"
)

// Offers reports whether the worker can run builds for the given platform.
func (w *Worker) Offers(platform string) bool {
	return w.names(platform) || w.names(PlatformImages) && strings.HasPrefix(platform, "sha256:")
}

func (w *Worker) names(platform string) bool {
	_, named := slices.BinarySearch(w.Platforms, platform)
	return named
}

// These constants are the range of the worker timeout. It cannot be very short, because a worker sends three heartbeats
// per timeout and each must pass through Raft. It should not be long, because a build on a lost machine waits for the
// whole timeout.
const (
	leastTimeoutMillis = 2_000
	maxTimeoutMillis   = 600_000
)

// ValidTimeout reports whether millis is allowed as the worker timeout, the time after which a worker without
// heartbeats loses its assignments.
func ValidTimeout(millis int64) bool {
	return millis >= leastTimeoutMillis && millis <= maxTimeoutMillis
}
