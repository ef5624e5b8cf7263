package worker

import (
	"time"

	"gavel/api/client"
	"gavel/cmd/gavel/cli"
	"gavel/internal/display/words"
	"gavel/raftfsm/escrow"
)

// This file prints, for gavel worker list, which workers were slashed (lost stake for a wrong result), and in whose
// builds.

// slashShown is how long gavel worker list shows a slash. A draining worker's last slash is shown regardless of its
// age.
const slashShown = 30 * 24 * time.Hour

// saySlashes prints the recent penalties for wrong results (slashes) of the workers in the list `shown`.
//
// For each slash it names the build's requester, and counts the workers in the list `all` that were slashed in that
// requester's builds. A high count is suspicious, because a malicious build can recognise a machine and give a
// different result there. That gets an honest worker slashed.
func saySlashes(term *cli.Terminal, shown, all []*client.Worker, now time.Time) {
	convicted := map[string]map[string]bool{}
	for _, w := range all {
		for _, s := range w.Slashes {
			if convicted[s.Requester] == nil {
				convicted[s.Requester] = map[string]bool{}
			}
			convicted[s.Requester][w.ID] = true
		}
	}
	said := false
	for _, w := range shown {
		for i, s := range w.Slashes {
			at, drained := time.UnixMilli(s.WallMillis), i == len(w.Slashes)-1 && w.State == client.WorkerDraining
			if now.Sub(at) > slashShown && !drained {
				continue
			}
			whose := ""
			if s.Requester != "" {
				whose = " of " + cli.Visible(s.Requester) + ", whose builds have convicted " + words.Count(len(convicted[s.Requester]), "worker")
			}
			term.Say("%s was slashed %s credits on %s in a build%s: gavel diff %.12s", cli.Visible(w.Name), escrow.Credits(s.Amount), at.Format(time.DateOnly), whose, s.Build)
			said = true
			if drained {
				term.Say("%s takes no work. Its owner lets it go on with: gavel worker drain %[1]s --undo", cli.Visible(w.Name))
			}
		}
	}
	if said {
		term.Say("A build can recognise a machine, and so convict an honest worker. The admin makes a wrong slash good with gavel account grant NAME CREDITS. This list still shows it then, and gavel statement --account NAME shows the grant")
	}
}
