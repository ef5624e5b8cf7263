package bazel

import (
	"cmp"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/kballard/go-shellquote"

	"gavel/api/client"
	"gavel/cmd/gavel/cli"
	"gavel/internal/display/words"
	"gavel/internal/proof/requirement"
	"gavel/internal/reapi/platform"
	"gavel/verify/dossier"
)

// advise prints how to fix each kind of problem that the check found, and then how to build again.
func (f *confirmFlags) advise(term *cli.Terminal, found *client.Confirmed) {
	adviseOnFlags(term, found.Shipped)
	if found.Unnamed && f.bar.Counts() {
		term.Say("./farm does not run on this machine's loopback, and may have come with the workspace. If it is yours, set %s=farm", dossier.FarmVariable)
	}
	if len(found.Fallen)+len(found.NotRebuilt)+len(found.NotReproducible)+len(found.Uploads) == 0 {
		return
	}
	if found.Trial && len(found.Fallen) == 0 {
		term.Say("this is a trial farm of somebody else, so it counts as one machine. If you trust that computer, set %s=1", dossier.AllowTrialVariable)
		return
	}
	counts := map[string]int{}
	var acceptable []string // targets
	for _, x := range slices.Concat(found.NotReproducible, found.NotRebuilt) {
		counts[x.Cause]++
		if x.With == "" && (x.Cause == client.CauseNotReproducible || x.Cause == client.CauseLocal || x.Cause == client.CauseLog) {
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
	adviseOnLogs(term, found.NotReproducible)
	if counts[client.CauseLog] > 0 {
		term.Say("a declared log must not be shipped or read by a step: build only the target's other outputs, move the log to an output group of its own, or take it out of the target's %s", platform.LogsProperty)
	}
	if f.ofRun {
		f.adviseOnRun(term, found, counts)
		f.adviseToAccept(term, acceptable)
		return
	}
	if len(found.Uploads) > 0 && found.Shipped != nil {
		term.Say("build once with --noremote_accept_cached, or the cache gives Bazel the upload again")
	}
	if counts[client.CauseOutdated] > 0 {
		term.Say("give bazel aquery each flag of the build, also those of .bazelrc's lines for test, and give the gate the build's variables. gavel bazel does both for you")
	}
	if counts[client.CauseLocal]+len(found.Uploads) > 0 && found.Shipped == nil {
		term.Say("let the farm run each command: give Bazel --remote_executor, and remove the tags no-remote, no-remote-exec, local and exclusive. Turn off --remote_local_fallback and dynamic execution. " +
			"Build once with --noremote_accept_cached, or the cache gives Bazel the upload again")
	}
	if counts[client.CauseUnsampled] > 0 {
		term.Say("have each result built again: give the proxy or token --verify 100%%. gavel confirm FILE repeats only the steps of one file")
	}
	if counts[client.CauseWarm] > 0 {
		term.Say("have each result built cold: use a proxy or token without --warm. gavel confirm FILE repeats only the steps of one file")
	}
	if counts[client.CauseTooFew] > 0 {
		n := max(1, requirement.Bar{Validators: f.bar.Validators}.Demanded())
		term.Say("have the weak steps of each file built again, and then repeat this check: gavel confirm FILE --validators %d. That needs %d workers that are present", n, n+1)
		term.Say("a weak test must run again: give the proxy or token --validators %d, and give Bazel --nocache_test_results", n)
	}
	if len(counts) == 1 && counts[client.CauseTooFew] > 0 && len(found.Fallen)+len(found.Uploads) == 0 {
		return // Bazel's files may be right, and the cache would give them again
	}
	if counts[client.CauseOther] > 0 {
		term.Say("gavel worker list shows which workers can check each other, and gavel confirm FILE repeats the steps of one file")
	}
	if len(counts) == 1 && counts[client.CauseNotReproducible]+counts[client.CauseLog] > 0 && len(found.Fallen)+len(found.Uploads) == 0 {
		term.Say("repair the action, and then %s", f.onlyNewAnswers())
	} else {
		term.Say("run bazel clean, and empty Bazel's --disk_cache if you use one: both keep these results. Then %s", f.onlyNewAnswers())
	}
	f.adviseToAccept(term, acceptable)
}

// adviseOnLogs says how to declare outputs as logs, for each target whose runs differ in only some outputs.
func adviseOnLogs(term *cli.Terminal, varying []client.Unconfirmed) {
	patterns := map[string][]string{} // by target
	for _, x := range varying {
		if len(x.Matching) > 0 && len(x.Differing) <= words.ShownPaths {
			for _, output := range x.Differing {
				patterns[x.Target] = append(patterns[x.Target], logPattern(output, x.Matching))
			}
		}
	}
	for _, target := range slices.Sorted(maps.Keys(patterns)) {
		value := strings.Join(slices.Compact(slices.Sorted(slices.Values(patterns[target]))), ",")
		term.Say("if only logs differ, and no step reads them, declare them in %s: exec_properties = {%q: %q}", cli.Visible(cmp.Or(target, "their target")), platform.LogsProperty, value)
	}
}

// patternEscapes makes a pattern from a path. A comma would end the pattern, so ? stands for it.
var patternEscapes = strings.NewReplacer(`\`, `\\`, `*`, `\*`, `?`, `\?`, `[`, `\[`, `,`, `?`)

// logPattern returns a pattern for the shortest end of a log's path that none of the other outputs has.
func logPattern(log string, others []string) string {
	dir, end := path.Split(log)
	hasEnd := func(other string) bool { return strings.HasSuffix("/"+other, "/"+end) }
	for dir != "" && slices.ContainsFunc(others, hasEnd) {
		dir, _ = path.Split(strings.TrimSuffix(dir, "/"))
		end = log[len(dir):]
	}
	return patternEscapes.Replace(end)
}

// adviseOnFlags prints the Bazel flags that move locally run actions to the farm. Removing tags from a target is not
// always enough, because a library's rule can keep an action local without any tag.
func adviseOnFlags(term *cli.Terminal, shipped *client.Shipped) {
	if shipped != nil && len(shipped.Flags) > 0 {
		term.Say("let the farm run these actions: give Bazel %s, and turn off --remote_local_fallback and dynamic execution", cli.Visible(shellquote.Join(shipped.Flags...)))
	}
}

// adviseOnRun prints the advice for a failed check of gavel bazel. That command has already tried every automatic
// repair.
func (f *confirmFlags) adviseOnRun(term *cli.Terminal, found *client.Confirmed, counts map[string]int) {
	if len(found.Fallen) > 0 {
		term.Say("run this command again: it replaces the wrong files")
	}
	if counts[client.CauseOutdated] > 0 {
		term.Say("if the workspace has changed during the build, run this command again")
	}
	if counts[client.CauseTooFew]+counts[client.CauseOther] > 0 {
		term.Say("--validators %d needs %d honest workers that are present: gavel worker list shows which workers can check each other", f.bar.Demanded(), f.bar.Demanded()+1)
	}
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

// onlyNewAnswers returns advice on how to make the next gavel confirm check only the results of a new Bazel run.
// Otherwise that check would report the same old results again.
func (f *confirmFlags) onlyNewAnswers() string {
	if len(f.invocations) > 0 {
		return "build with a new id, or this list comes again"
	}
	return "build again, and give --since the time since that build began, or this list comes again"
}

// adviseToAccept prints the --accept flags with which the check would pass, given the targets whose results cannot be
// confirmed.
func (f *confirmFlags) adviseToAccept(term *cli.Terminal, targets []string) {
	targets = slices.DeleteFunc(slices.Compact(slices.Sorted(slices.Values(targets))), func(t string) bool { return t == "" })
	if len(targets) == 0 || len(targets) > words.ShownPaths || !f.bar.Counts() {
		return
	}
	flags := "--accept " + cli.Visible(strings.Join(targets, " --accept "))
	if f.graph == "" && !f.ofRun {
		flags = "--graph and " + flags
	}
	if f.ofRun {
		flags += " before Bazel's command"
	}
	term.Say("or trust those results without confirmation: give %s", flags)
}
