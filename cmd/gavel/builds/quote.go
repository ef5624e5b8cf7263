package builds

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"gavel/api/client"
	"gavel/cmd/gavel/cli"
	"gavel/internal/display/words"
	"gavel/raftfsm/build"
	"gavel/raftfsm/draw"
	"gavel/raftfsm/escrow"
)

// QuoteCommand returns the command gavel quote.
func QuoteCommand() *cobra.Command {
	return new(SubmitFlags).command(&cobra.Command{
		Use:   "quote --output PATH… DIR -- COMMAND…",
		Short: "say what a build will cost, without submitting it",
		Long: `Says what gavel submit with the same arguments will cost. It uploads nothing,
submits nothing, and costs nothing.

  gavel quote --output bin/app . -- make bin/app
  gavel quote --expect-time 20m --timeout 1h --output app . -- make

It prints three amounts:
  expected  what you will probably pay. The time is that of your earlier builds
            of COMMAND. The builder's rate follows from the pool's newest bids,
            or from its open asks
  at most   the highest bill, even if every run takes until its time limit and a
            panel must decide
  escrow    what is taken from your account until the build has settled

It warns if the pool would refuse the build, or if the build would wait for
workers.

With --json the amounts are micro-credits.`,
	}, (*SubmitFlags).quote)
}

func (f *SubmitFlags) quote(ctx context.Context, term *cli.Terminal, farm *client.Farm, order *client.Order) error {
	term.Watch(farm)
	q, err := farm.Quote(ctx, order)
	if err != nil {
		return RefusedAs("there is no quote", err)
	}
	if q.Warning != "" {
		term.Say("warning: %s", cli.Visible(q.Warning))
	}
	if f.JSON {
		return term.JSON(q)
	}
	for _, line := range quoteLines(q, order.MaxPrice != nil || order.Budget != nil) {
		term.Print("%s", line)
	}
	if order.Cached && q.Lane != build.LaneHouse.String() {
		term.Print("with --cache you pay nothing if an equal build of yours was verified before")
	}
	return nil
}

// quoteLines formats a cost estimate as lines of text. limited says that the user has set a maximum price or a budget.
func quoteLines(q *client.Quote, limited bool) []string {
	if q.Lane == build.LaneHouse.String() {
		return []string{fmt.Sprintf("expected  0 credits: pool %s is private and has no prices", q.Pool)}
	}
	type c = escrow.Credits
	var builder, validators string
	timed := q.CPUMillis > 0
	if timed {
		builder, validators = fmt.Sprintf(", at %s credits a core-second", c(q.Rate)), fmt.Sprintf(", at %s credits a core-second", c(q.ValidatorRate))
	} else if q.ValidatorRate > 0 {
		validators = fmt.Sprintf(": each gets its fee, or %s credits a core-second if that is more", c(q.ValidatorRate))
	}
	if !q.PriceKnown {
		builder += " at most: the pool has no price yet"
	}
	if q.SamplePPM < draw.PPM {
		validators += ", on average (--verify)"
	}
	lines := []string{
		fmt.Sprintf("expected  %s credits in pool %s", c(q.Expected), q.Pool),
		fmt.Sprintf("  builder     %s credits%s", c(q.Builder), builder),
	}
	if q.ForgoneRate > 0 {
		lines = append(lines, fmt.Sprintf("              (the second price, %s, plus %s for the validations that it gives up)", c(q.Rate-q.ForgoneRate), c(q.ForgoneRate)))
	}
	lines = append(lines, fmt.Sprintf("  validators  %s credits%s", c(q.Validators), validators))
	if q.Fees > 0 {
		lines = append(lines, fmt.Sprintf("  auctioneer  %s credits", c(q.Fees)))
	}
	basis := map[string]string{"given": "as --expect-time says", "earlier builds": "as in earlier builds of this command", "guess": "a guess: name it with --expect-time"}[q.Basis]
	if q.Basis != "guess" || q.ValidatorRate > 0 || q.Lane == build.LaneBatch.String() {
		lines = append(lines, fmt.Sprintf("  time        %s, %s", words.LastingMillis(q.ExpectedMillis), basis))
	}
	worst := "if a panel must decide"
	if timed && q.Lane == build.LaneSpot.String() { // a dispute there gets what the first runs leave of the escrow
		worst = "also with a dispute; each run may take " + words.LastingMillis(q.LimitMillis)
	}
	lines = append(lines, fmt.Sprintf("at most   %s credits, %s", c(q.Most), worst), fmt.Sprintf("escrow    %s credits, until the build has settled", c(q.Escrow)))
	if q.LimitMillis < q.TimeoutMillis {
		stop := fmt.Sprintf("a run is stopped and paid after %s, and is then submitted again with more time", words.LastingMillis(q.LimitMillis))
		if limited {
			stop += ", if --max-price and --budget allow that"
		}
		lines = append(lines, stop)
	}
	if q.Lane == build.LaneLottery.String() {
		lines = append(lines, "the build also needs a ticket (gavel ticket buy)")
	}
	return lines
}
