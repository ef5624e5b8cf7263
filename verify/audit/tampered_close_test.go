package audit

import (
	"slices"
	"testing"

	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// closing is the entry in which all invited workers answer an auction, before the pool's time is over.
type closing struct {
	*attack
	build     *build.Build
	entry     int
	commands  []build.Command
	codes     []uint32
	bid, pass int // the first of each for the auction
}

func earlyClose(x *attack) *closing {
	_, t := x.certified(func(t *build.Transcript) bool {
		b := &t.Build
		return delivering(t) && len(b.Passed) > 0 && b.ClosedAt < b.OpenedAt+t.Params.BiddingMillis && b.AuctioneerRound == 0
	})
	c := &closing{attack: x, build: &t.Build}
	bid, pass := new(build.PlaceBid), new(build.Pass)
	c.entry, c.bid = x.command(build.TypeBid, bid, func() bool { return bid.Auction == c.build.Auction() })
	var entry int
	entry, c.pass = x.command(build.TypePass, pass, func() bool { return pass.Auction == c.build.Auction() })
	var batch build.Batch
	check(x.t, wire.Decode(x.Entries[c.entry].Data, &batch))
	if entry != c.entry {
		x.t.Fatalf("the first bid is in entry %d, and the first pass in %d", c.entry, entry)
	}
	c.commands, c.codes = batch.Commands, slices.Clone(x.Entries[c.entry].Codes)
	return c
}

// take removes a command from the entry.
func (c *closing) take(at int) build.Command {
	m := c.commands[at]
	c.commands, c.codes = slices.Delete(c.commands, at, at+1), slices.Delete(c.codes, at, at+1)
	return m
}

// put adds a command to the entry, with the outcome that the log shall claim.
func (c *closing) put(at int, m build.Command, claimed build.Code) {
	c.commands, c.codes = slices.Insert(c.commands, at, m), slices.Insert(c.codes, at, uint32(claimed))
}

// byAuctioneer signs a command with the auctioneer's key, whoever its sender is.
func (c *closing) byAuctioneer(m build.Command) build.Command {
	for _, p := range c.World.Coordinators {
		if p.ID == c.build.Auctioneer {
			m.Signature = must(p.Sign(m.SigningBytes(c.World.Cluster)))
		}
	}
	return m
}

// asPass is a bid's command with a pass in its place.
func (c *closing) asPass(bid build.Command) build.Command {
	bid.Type, bid.Payload = build.TypePass, wire.Encode(&build.Pass{Build: c.build.ID, Auction: c.build.Auction()})
	return bid
}

// Coordinators want to end an auction without one worker's answer. They can sign for themselves and rewrite the log, but cannot sign for a worker.
func TestAFalseEarlyCloseIsNamed(t *testing.T) {
	for _, k := range []struct {
		name, says string
		change     func(c *closing)
	}{
		{"a pass removed", "(reveal)", func(c *closing) { c.take(c.pass) }},
		{"a bid removed", "(reveal)", func(c *closing) { c.take(c.bid) }},
		{"a bid turned into a pass", "(pass)", func(c *closing) { c.put(c.bid, c.asPass(c.take(c.bid)), build.Done) }},
		{"a pass that the auctioneer has signed", "(pass)", func(c *closing) { c.put(c.bid, c.byAuctioneer(c.asPass(c.take(c.bid))), build.Done) }},
		{"a bid put behind the passes, and called late", "(bid)", func(c *closing) {
			bid := c.take(c.bid)
			c.put(len(c.commands), bid, build.CodeWrongState)
		}},
		{"the auctioneer's close before the time", "(auctioneer)", func(c *closing) {
			m := c.commands[c.bid]
			m.Type, m.Sender = build.TypeAuctioneer, c.build.Auctioneer
			m.Payload = wire.Encode(&build.Auctioneer{Build: c.build.ID, Auction: c.build.Auction(), Act: build.ActClose})
			c.put(c.bid+1, c.byAuctioneer(m), build.Done)
		}},
	} {
		do := func(x *attack) {
			c := earlyClose(x)
			k.change(c)
			x.Entries[c.entry].Data, x.Entries[c.entry].Codes = wire.Encode(&build.Batch{Commands: c.commands}), c.codes
			x.redo()
		}
		t.Run(k.name, (&tampering{k.name, do, k.says, 8}).test)
	}
}
