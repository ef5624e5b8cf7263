package up

import (
	"fmt"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/cmd/gavel/cli"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// verdict prints a build's verdict, its meaning, and the workers that were slashed.
func (s *story) verdict(b *gavelv1.Build) {
	if s.told["verdict"] {
		return
	}
	s.told["verdict"] = true
	colour, meaning := cli.Yellow, b.Reason
	switch b.Verdict {
	case build.Agreed.String():
		colour, meaning = cli.Green, "all results are the same, byte for byte"
	case build.Judged.String():
		colour = cli.Green
		if len(b.Slashed) > 0 {
			meaning = "the panel confirms one result, which is delivered. The wrong result came from " + enumerate(b.Slashed)
		}
	case build.NonDeterministic.String():
		meaning = "every build gives another result, so nobody is punished. The output is delivered with this label"
	}
	s.screen.painted(cli.Bold, "verdict", s.screen.paint(colour, b.Verdict)+": "+meaning)
	for _, name := range b.Slashed {
		s.screen.painted(cli.Red, "slashed", fmt.Sprintf("%s loses its stake of %s and cannot bid any more", name, escrow.Credits(b.Stake)))
		s.screen.because("The stake pays for the builds that it took to find out, and the rest goes to the treasury.")
	}
}

// purposes describe in words what payments are for.
var purposes = map[string]string{
	"auctioneer": "for the auction", "validator": "for building it again", "recheck": "for building it once more", "panel": "for the panel's build",
	"price": "for the build", "upload": "for uploading it", "slash": "what is left of the stake", "fine": "for a wrong result, or a run that alone hit a limit", "refund": "back, because nobody earned it",
	"failure": "for having failed", "default": "for having given up", "silence": "for having been silent", "forfeit": "for a bid that was not opened",
	"escrow": "set aside", "supplement": "for a stake that was held", "risk": "for the fine that its value at risk caused",
}

// payments prints the build's transfers of credits, except the initial one into escrow, which was shown when the build
// began.
func (s *story) payments(b *gavelv1.Build) {
	label := "paid"
	for _, t := range b.Transfers {
		if t.Purpose == "escrow" || s.told["transfer "+string(t.Id)] {
			continue
		}
		s.told["transfer "+string(t.Id)] = true
		what, ok := purposes[t.Purpose]
		if !ok {
			what = t.Purpose
		}
		if t.Purpose == "price" && t.To != b.Winner {
			what = "the winner's pay, which it has lost"
		}
		s.screen.step(label, "%10s  %s → %s  %s", escrow.Credits(t.Amount), t.From, t.To, s.screen.paint(cli.Dim, what))
		label = ""
	}
}

// end prints the output that the requester received, whether it equals a local build, and which workers attested it.
func (s *story) end(b *demoBuild) {
	if b.report.Verdict != build.Agreed.String() {
		s.screen.step("differ", "%s", b.report.Reason)
	}
	served := b.served[b.output]
	if served == "" {
		s.screen.warn("%s was not delivered", b.output)
		return
	}
	s.screen.step("delivered", "%s, %s…", b.output, served[:len("sha256:")+12])
	if b.reference != "" {
		same := "the same as a build on this machine without a farm"
		if served != b.reference {
			same = s.screen.paint(cli.Red, "NOT the same as a build on this machine without a farm, "+b.reference.String())
		}
		s.screen.because("It is " + same + ".")
	}
	if len(b.proven) > 0 {
		s.once("proven", "attested", "Anybody can check these signatures offline, with gavel verify.", "by %s", enumerate(b.proven))
	}
}
