package bazel

import (
	"maps"
	"slices"
	"strings"

	"gavel/api/client"
	"gavel/api/words"
	"gavel/cmd/gavel/cli"
)

// advise says how to repair each kind of cause that was found, and then how to build again.
func (f *confirmFlags) advise(term *cli.Terminal, found *client.Confirmed) {
	if !found.Failed(true) {
		return
	}
	counts := map[string]int{}
	var acceptable []string // targets
	for _, x := range slices.Concat(found.NotReproducible, found.NotRebuilt) {
		counts[x.Cause]++
		if x.With == "" && (x.Cause == client.CauseNotReproducible || x.Cause == client.CauseLocal) {
			acceptable = append(acceptable, x.Target)
		}
	}
	for _, u := range found.Uploads {
		acceptable = append(acceptable, u.Target)
	}
	if n := len(found.Fallen); n > 0 {
		term.Say("%s did not hold, so do not ship what this build made", words.Count(n, "result"))
		adviseOnWorkers(term, found.Fallen)
	}
	if counts[client.CauseNotReproducible] > 0 {
		term.Say("nothing can confirm an action whose result differs from build to build: gavel flaky says why it differs")
	}
	if counts[client.CauseLocal]+len(found.Uploads) > 0 {
		term.Say("let the farm run each command: give Bazel --remote_executor, and remove the tags no-remote, no-remote-exec, local and exclusive. Turn off --remote_local_fallback and dynamic execution. " +
			"Build once with --noremote_accept_cached, or the cache gives Bazel the upload again")
	}
	if counts[client.CauseUnsampled] > 0 {
		term.Say("have each result built again: order with --verify 100%%. gavel confirm FILE repeats only the steps of one file")
	}
	if counts[client.CauseWarm] > 0 {
		term.Say("have each result built cold: order without --warm. gavel confirm FILE repeats only the steps of one file")
	}
	if counts[client.CauseTooFew] > 0 {
		n := max(1, f.demanded)
		term.Say("have the weak steps of each file built again, and then repeat this check: gavel confirm FILE --validators %d. That needs %d workers that are present", n, n+1)
		term.Say("a weak test must run again: order with --validators %d, and give Bazel --nocache_test_results", n)
	}
	if len(counts) == 1 && counts[client.CauseTooFew] > 0 && len(found.Fallen)+len(found.Uploads) == 0 {
		return // Bazel's files may be right, and the cache would give them again
	}
	if counts[client.CauseOther] > 0 {
		term.Say("gavel worker list shows which workers can check each other, and gavel confirm FILE repeats the steps of one file")
	}
	if len(counts) == 1 && counts[client.CauseNotReproducible] > 0 && len(found.Fallen)+len(found.Uploads) == 0 {
		term.Say("repair the action, and then %s", f.onlyNewAnswers())
	} else {
		term.Say("run bazel clean, and empty Bazel's --disk_cache if you use one: both keep these results. Then %s", f.onlyNewAnswers())
	}
	f.adviseToAccept(term, acceptable)
}

func adviseOnWorkers(term *cli.Terminal, fallen []client.Fallen) {
	workers := map[string]bool{} // whose direct answers were refuted
	for _, x := range fallen {
		if x.Direct != nil && x.Build != "" {
			workers[x.Direct.Worker] = true
		}
	}
	for _, name := range slices.Sorted(maps.Keys(workers)) {
		term.Say("unless these actions depend on the machine or the date, %s is not to be trusted: gavel worker remove %[1]s", name)
	}
}

// onlyNewAnswers says how to keep the answers of this build out of the next check.
func (f *confirmFlags) onlyNewAnswers() string {
	if len(f.invocations) > 0 {
		return "build with a new id, or this list comes again"
	}
	return "build again, and give --since the time since that build began, or this list comes again"
}

// adviseToAccept names the flags that pass the targets whose results cannot be confirmed.
func (f *confirmFlags) adviseToAccept(term *cli.Terminal, targets []string) {
	targets = slices.DeleteFunc(slices.Compact(slices.Sorted(slices.Values(targets))), func(t string) bool { return t == "" })
	if len(targets) == 0 || len(targets) > words.ShownPaths || !f.strict {
		return
	}
	flags := "--accept " + cli.Visible(strings.Join(targets, " --accept "))
	if f.graph == "" {
		flags = "--graph and " + flags
	}
	term.Say("or trust those results without confirmation: give %s", flags)
}
