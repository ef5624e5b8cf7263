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

  gavel quote --pool rate --output bin/app . -- make bin/app
  gavel quote --pool rate --expect-time 20m --timeout 1h --output app . -- make

It prints three amounts:
  expected  what you will probably pay. The time is that of your earlier builds
            of COMMAND. The price follows from the pool's open asks, or from the
            newest bids, scaled to this build's cores and time
  at most   what the build costs if every run takes until its limit, and a panel
            must decide
  escrow    what is taken from your account until the build has settled

It warns if the pool would refuse the build, if the build would wait for
workers, or if --max-price is below the bids that it expects.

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
	for _, line := range quoteLines(q) {
		term.Print("%s", line)
	}
	if order.Cached && q.Lane != build.LaneHouse.String() {
		term.Print("with --cache you pay nothing if an equal build of yours was verified before")
	}
	return nil
}

// quoteLines formats a cost estimate as lines of text.
func quoteLines(q *client.Quote) []string {
	if q.Lane == build.LaneHouse.String() {
		return []string{fmt.Sprintf("expected  0 credits: pool %s is private and has no prices", q.Pool)}
	}
	type c = escrow.Credits
	var builder, validators string
	if q.Lane == build.LaneRate.String() {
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
		fmt.Sprintf("  validators  %s credits%s", c(q.Validators), validators),
	}
	if q.Fees > 0 {
		lines = append(lines, fmt.Sprintf("  auctioneer  %s credits", c(q.Fees)))
	}
	basis := map[string]string{"given": "as --expect-time says", "earlier builds": "as in earlier builds of this command", "guess": "a guess: name it with --expect-time"}[q.Basis]
	if q.Basis != "guess" || q.ValidatorRate > 0 || q.Lane == build.LaneBatch.String() {
		lines = append(lines, fmt.Sprintf("  time        %s, %s", words.LastingMillis(q.ExpectedMillis), basis))
	}
	lines = append(lines, fmt.Sprintf("at most   %s credits, if a panel must decide", c(q.Most)), fmt.Sprintf("escrow    %s credits, until the build has settled", c(q.Escrow)))
	if q.LimitMillis < q.TimeoutMillis {
		lines = append(lines, fmt.Sprintf("a run is stopped and paid after %s, and is then submitted again with more time", words.LastingMillis(q.LimitMillis)))
	}
	if q.Lane == build.LaneLottery.String() {
		lines = append(lines, "the build also needs a ticket (gavel ticket buy)")
	}
	return lines
}
