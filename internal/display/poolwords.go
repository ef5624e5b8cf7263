package display

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"gavel/internal/display/words"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// The files poolwords*.go format a pool's rules, settings and outcomes as text. Each line begins in lower case and has
// no full stop.

// Rate returns lines that describe how a pool that pays by time bills and limits a run. It returns nil for other pools.
func Rate(p *build.Pool) []string {
	if !p.PaysByTime() {
		return nil
	}
	r := &p.Rate
	limit := fmt.Sprintf("a run is stopped after %d times its declared time, and not before %s", r.Multiple, words.LastingMillis(int64(r.Multiple)*r.FloorMillis))
	paid := fmt.Sprintf("a run is paid for its time and %s, and each %g GiB of memory count as a core", words.LastingMillis(r.FixedMillis), float64(r.CoreBytes)/(1<<30))
	const forgone = "the builder's rate also pays for the validations that it gives up"
	if p.Lane == build.LaneRate { // such a pool is the same under all rules, so p does not tell which ones the farm has
		stand := fmt.Sprintf("rates stand for %s or longer, and a worker that asks more than %s gets no work", words.LastingMillis(r.EpochMillis), r.ValidatorRate)
		return []string{stand, paid, limit, fmt.Sprintf("from rules %d on, %s", build.RulesTimed, forgone)}
	}
	earns := fmt.Sprintf("a validator earns %s credits a core-second, and a worker that asks more gets no work", r.ValidatorRate)
	return []string{earns, forgone, paid, limit + ", unless it uses up the maximum price earlier"}
}

// Standing is a worker's current rate in a rate pool, in micro-credits per core-second.
type Standing struct {
	Worker   string         `json:"worker"`
	Rate     escrow.Credits `json:"rate"`
	Eligible bool           `json:"eligible"`
}

func (s Standing) String() string {
	if !s.Eligible {
		return fmt.Sprintf("%s asks %s a core-second, which is too much for this pool", s.Worker, s.Rate)
	}
	return fmt.Sprintf("%s asks %s a core-second", s.Worker, s.Rate)
}

// Rates returns each worker's current price per core-second, the lowest first. It returns nil unless the pool is a
// rate pool.
func Rates(p *build.Pool, m *build.Market, name func(build.ID) string) (out []Standing) {
	if p.Lane != build.LaneRate {
		return nil
	}
	for _, a := range m.Rates() {
		out = append(out, Standing{name(a.Worker), a.Price, a.Price <= p.Rate.ValidatorRate})
	}
	slices.SortFunc(out, func(a, b Standing) int { return cmp.Or(cmp.Compare(a.Rate, b.Rate), cmp.Compare(a.Worker, b.Worker)) })
	return out
}

// Settings returns a line for each setting in which a pool overrides the farm's defaults.
func Settings(p *build.Pool) (out []string) {
	s := &p.Settings
	if s.OwnFees && p.PaysByTime() { // the other fees follow from each build's size
		out = append(out, fmt.Sprintf("the auctioneer's fee is %s, and the fine for a late or unopened bid starts at %s", s.AuctioneerFee, s.ValidatorFee))
	} else if s.OwnFees {
		out = append(out, fmt.Sprintf("fees are %s for the auctioneer, %s for a validator and %s for an upload", s.AuctioneerFee, s.ValidatorFee, s.UploadFee))
	}
	if s.BiddingMillis > 0 {
		out = append(out, "workers have "+words.LastingMillis(s.BiddingMillis)+" to bid")
	}
	if s.Chance > 1 {
		out = append(out, fmt.Sprintf("the builder is drawn among the %d lowest bids, and the next bid sets the price", s.Chance))
	}
	return out
}

// SpotRate describes what a spot pool with flat fees pays validators for their time. It returns nil if the rate is 0, and
// for a pool that pays by time, which Rate describes.
func SpotRate(p *build.Pool, rate escrow.Credits) []string {
	if rate == 0 || p.PaysByTime() {
		return nil
	}
	return []string{fmt.Sprintf("a validator earns %s credits a core-second if that is more than its fee, and a worker that asks more gets no work", rate)}
}

// WhyRateTooHigh tells the owner of a worker that a spot pool leaves it out. The text follows the worker's name.
func WhyRateTooHigh(pool string, asked, paid escrow.Credits) string {
	return fmt.Sprintf(rateTooHigh+"%s credits a core-second and validators earn %s there: lower its --rate, or ask the admin for gavel pool set %[1]s --validator-rate %[2]s",
		pool, asked, paid)
}

const rateTooHigh = "gets no builds from pool %s, because it asks "

// IsRateTooHigh reports whether `why` is the reason that WhyRateTooHigh gives for a pool.
func IsRateTooHigh(why, pool string) bool {
	return strings.HasPrefix(why, fmt.Sprintf(rateTooHigh, pool))
}
