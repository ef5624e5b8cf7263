package bazel

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"gavel/api/client"
	"gavel/api/words"
	"gavel/cmd/gavel/cli"
)

func (f *confirmFlags) show(term *cli.Terminal, found *client.Confirmed) {
	unconfirmed := len(found.NotRebuilt) + len(found.NotReproducible) + len(found.Uploads)
	checked, when := words.Count(found.Builds, "build"), fmt.Sprintf("in the last %v", f.since)
	if found.Hits > 0 {
		checked += " and " + words.Count(found.Hits, "cache hit")
	}
	if n := len(f.invocations); n > 0 {
		checked, when = words.Count(found.Answers, "answer"), "in "+words.Count(n, "invocation")
	}
	showTests(term, found)
	switch {
	case len(found.Fallen) > 0:
		showFallen(term, found.Fallen, len(f.invocations) > 0)
	case unconfirmed > 0:
		term.Print("not confirmed: %s; none was refuted (%s)", words.Count(unconfirmed, "result"), checked)
	case found.Nothing:
		term.Print("nothing to confirm: the account was given no result in the last %v", f.since)
	case found.Unfollowed != "":
		term.Print("no result was refuted, but not all steps were checked (%s %s)", checked, when)
	default:
		term.Print("all results held (%s %s)", checked, when)
	}
	showUnconfirmed(term, found.NotRebuilt, whyWeak)
	showUnconfirmed(term, found.NotReproducible, func(client.Unconfirmed) string { return "its result differs from build to build" })
	showUploads(term, found.Uploads)
	if n := len(found.NotRebuilt); n > 0 && len(f.invocations) > 0 {
		term.Say("no cold run has confirmed %s: gavel confirm FILE repeats the steps of one file. To check all, run bazel clean, and build with an order of --verify 100%%", words.Count(n, "result"))
	} else if n > 0 {
		term.Say("no cold run has confirmed %s: gavel confirm FILE repeats the steps of one file. To check all, run bazel clean, build through gavel proxy --verify 100%%, and confirm with its --key and with --since the time since that clean", words.Count(n, "result"))
	}
	if n := len(found.NotReproducible); n > 0 {
		term.Say("nothing confirms %s whose results differ from build to build: gavel flaky says why", words.Count(n, "action"))
	}
}

// showTests names the tests whose status no other machine has confirmed.
func showTests(term *cli.Terminal, found *client.Confirmed) {
	for _, x := range found.Flaky[:min(len(found.Flaky), maxShown)] {
		name, early := cmp.Or(x.Target, words.First(x.Outputs), "a test of build "+client.ShortID(x.Build)), ""
		if x.Outvoted {
			early = ". Bazel was told early that it passed, and the verdict is that it failed"
		}
		term.Print("flaky: %s has runs that differ, so its status is not confirmed%s", cli.Visible(name), early)
	}
	if len(found.Flaky) > maxShown {
		term.Print("and %d more: --json lists them", len(found.Flaky)-maxShown)
	}
	if found.TestsOnce > 0 {
		term.Print("%s ran once as ordered, so no status of these is confirmed", words.Count(found.TestsOnce, "test action"))
	}
}

// line is a result in a list.
func line(build string, action int, target string, outputs []string, why string) string {
	place := cmp.Or(client.ShortID(build), "no build")
	if action >= 0 {
		place += fmt.Sprintf(" action %d", action)
	}
	name := strings.TrimSpace(cli.Visible(target) + "  " + words.First(outputs))
	return fmt.Sprintf("%s  %s: %s", place, cmp.Or(name, "its outputs"), why)
}

// maxShown is how many unconfirmed results of one kind are listed for a person. A farm that samples has thousands.
const maxShown = 20

func whyWeak(x client.Unconfirmed) string {
	switch {
	case x.With != "":
		return "it was built with " + x.With + ", whose step is not confirmed"
	case x.Warm:
		return "it was only built warm"
	}
	return "nobody built it again"
}

func showUnconfirmed(term *cli.Terminal, list []client.Unconfirmed, why func(client.Unconfirmed) string) {
	for _, x := range list[:min(len(list), maxShown)] {
		term.Print("%s", line(x.Build, x.Action, x.Target, x.Outputs, why(x)))
	}
	if len(list) > maxShown {
		term.Print("and %d more: --json lists them", len(list)-maxShown)
	}
}

func showUploads(term *cli.Terminal, list []client.UsedUpload) {
	for _, u := range list[:min(len(list), maxShown)] {
		term.Print("upload of %s  %s: no build of the farm has confirmed it", u.Uploader, cmp.Or(words.First(u.Outputs), "action "+u.Action))
	}
	if len(list) > maxShown {
		term.Print("and %d more: --json lists them", len(list)-maxShown)
	}
	if len(list) > 0 {
		term.Say("%s came from clients: to check them, run bazel clean and build with --remote_executor and --noremote_accept_cached", words.Count(len(list), "result"))
	}
}

// withdrawnLine is an upload that a verified build contradicts, in a list.
func withdrawnLine(x client.Fallen) string {
	if len(x.Outputs) == 0 {
		x.Outputs = []string{cmp.Or(strings.Join(x.Command, " "), "action "+x.Upload.Action)}
	}
	return line(x.Build, x.Action, x.Target, x.Outputs, "this build contradicts the upload of "+x.Upload.Uploader+", which is withdrawn: "+x.Upload.Why)
}

func showFallen(term *cli.Terminal, fallen []client.Fallen, byInvocation bool) {
	workers := map[string]bool{} // whose direct answers were refuted
	for _, x := range fallen {
		why := "no other machine has this result"
		switch {
		case x.Upload != nil:
			term.Print("%s", withdrawnLine(x))
			continue
		case x.With != "":
			why = "it was built with " + x.With
		case x.WithdrawnBy != "":
			why = "challenge " + client.ShortID(x.WithdrawnBy) + " has withdrawn the result"
		case x.Warm:
			why = "it was only built warm, and a cold run has another result"
		case x.Direct != nil && x.Build == "":
			why = "it is a direct answer of " + x.Direct.Worker + ", and the farm could not build it again"
		case x.Direct != nil:
			why = x.Direct.Worker + " gave Bazel a result that this build does not have"
			workers[x.Direct.Worker] = true
		}
		term.Print("%s", line(x.Build, x.Action, x.Target, x.Outputs, why))
	}
	term.Say("%s did not hold: remove what was built (bazel clean) and build again", words.Count(len(fallen), "result"))
	if byInvocation {
		term.Say("give that build a new --invocation_id, or this list comes again")
	} else {
		term.Say("then give --since the time since that clean, or this list comes again")
	}
	for _, name := range slices.Sorted(maps.Keys(workers)) {
		term.Say("unless these actions depend on the machine or the date, %s is not to be trusted: gavel worker remove %[1]s", name)
	}
}
