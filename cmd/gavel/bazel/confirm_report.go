package bazel

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"gavel/api/client"
	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/ui"
	"gavel/internal/assurance"
	"gavel/internal/display/words"
	"gavel/internal/proof/headline"
	"gavel/verify/dossier"
)

// show prints the result of the check: the causes of a failure, the number of results built from those causes, and
// advice.
func (f *confirmFlags) show(term *cli.Terminal, found *client.Confirmed) {
	unconfirmed := len(found.NotRebuilt) + len(found.NotReproducible) + len(found.Uploads)
	checked := f.describeScope(found)
	switch {
	case len(found.Fallen) > 0:
		term.Print("NOT confirmed: %s did not hold (%s)", words.Count(len(found.Fallen), "result"), checked)
	case unconfirmed > 0:
		term.Print("not confirmed: %s; none was refuted%s (%s)", words.Count(unconfirmed, "result"), f.lowered(), checked)
	case found.Unnamed && f.bar.Counts():
		term.Print("not confirmed: the results are %s (%s)", headline.Unnamed, checked)
	case len(found.Unexplained) > 0 && f.bar.Counts():
		term.Print("not confirmed: %s; no result was refuted (%s)", headline.Unexplained, checked)
	case found.Nothing:
		term.Print("nothing to confirm: the account was given no result in the last %v", f.since)
	case found.Unfollowed != "":
		term.Print("no result was refuted, but not all steps were checked (%s)", checked)
	default:
		term.Print("all results held%s (%s)", cmp.Or(f.lowered(), gravestCaveat(found)), checked)
	}
	if len(found.Fallen) == 0 && !found.Nothing {
		showCount(term, found.Count)
	}
	showOutvoted(term, found.Outvoted)
	showTests(term, found)
	list := causes{outputs: map[string]bool{}, places: map[string]int{}}
	list.addFallen(found.Fallen)
	list.addUnconfirmed(found.NotReproducible)
	list.addUploads(found.Uploads)
	list.addUnconfirmed(found.NotRebuilt)
	list.show(term, !f.ofRun)
	showUnfollowed(term, found)
	showTrusted(term, found.Shipped)
	if n := len(found.Logs); n > 0 {
		term.Print("unverified: %s, which no other machine compares: %s", words.Count(n, "declared log"), words.Paths(found.Logs))
	}
	if n := len(found.Unexplained); n > 0 {
		term.Print("not checked: %s that no step of the farm made: %s", words.Count(n, "generated input"), words.Paths(found.Unexplained))
		term.Say("Bazel or a local command wrote these inputs, or they are sources that this directory lacks. To tell which, build with gavel bazel, or add --graph")
	}
	f.advise(term, found)
}

// lowered says how the user has lowered the bar, as a clause for the first line. It returns "" for the full bar.
func (f *confirmFlags) lowered() string {
	if f.bar.Lowered() == "" {
		return ""
	}
	return ", but " + f.bar.Lowered()
}

// gravestCaveat returns the most serious reservation about a check that passed, as a clause that follows "all results
// held". It returns "" if there is none.
func gravestCaveat(found *client.Confirmed) string {
	excused := func(a client.AcceptedTarget) bool { return a.Unconfirmed > 0 }
	switch {
	case len(found.Unexplained) > 0:
		return ", but some inputs are not checked"
	case found.Count != nil && found.Count.Validators() == 0:
		return ", but no second machine counts"
	case found.Shipped != nil && slices.ContainsFunc(found.Shipped.Accepted, excused):
		return ", apart from those that you accept"
	case found.Shipped != nil && found.Shipped.Uncompared > 0:
		return ", but some commands are not compared"
	case found.TestsOnce > 0:
		return ", but some tests ran only once"
	case len(found.Logs) > 0:
		return ", apart from declared logs"
	}
	return ""
}

func showCount(term *cli.Terminal, count *dossier.Count) {
	if count == nil {
		term.Print("count: none, because no step was confirmed by other machines")
		return
	}
	term.Print("count: %s", assurance.CountIn(count, "the weakest step"))
}

func showOutvoted(term *cli.Terminal, workers []client.OutvotedWorker) {
	for _, w := range workers {
		term.Print("outvoted: %s got another result in %s, such as %s", cli.Visible(w.Worker), words.Count(len(w.Builds), "build"), client.ShortID(w.Builds[0]))
	}
	if len(workers) > 0 {
		term.Say("an outvoted worker is faulty, or has tried a forgery: gavel diff BUILD shows what differed")
	}
}

// describeScope returns a phrase that counts the checked items, such as files, tests or builds.
func (f *confirmFlags) describeScope(found *client.Confirmed) string {
	answers := fmt.Sprintf("%s in %s", words.Count(found.Answers, "answer"), words.Count(len(found.Invocations), "invocation"))
	switch s := found.Shipped; {
	case s != nil && f.ofRun:
		return fmt.Sprintf("%s and %s, from %s", words.Count(s.Files, "file"), words.Count(s.Tests, "test"), words.Count(s.Commands, "command"))
	case s != nil:
		return fmt.Sprintf("%s and %s, from %s; %s", words.Count(s.Files, "file"), words.Count(s.Tests, "test"), words.Count(s.Commands, "command"), answers)
	case len(f.invocations) > 0:
		return answers
	case found.Hits > 0:
		return fmt.Sprintf("%s and %s in the last %v", words.Count(found.Builds, "build"), words.Count(found.Hits, "cache hit"), f.since)
	}
	return fmt.Sprintf("%s in the last %v", words.Count(found.Builds, "build"), f.since)
}

// showUnfollowed prints each reason why some build steps were not checked.
func showUnfollowed(term *cli.Terminal, found *client.Confirmed) {
	if found.Unfollowed == "" {
		return
	}
	term.Say("warning: %s", unfollowed(found))
	for _, also := range found.AlsoUnfollowed {
		term.Say("not checked: %s", cli.Visible(also))
	}
}

// showTrusted prints the files, commands and targets that passed the check without being confirmed.
func showTrusted(term *cli.Terminal, shipped *client.Shipped) {
	if shipped == nil {
		return
	}
	if n := len(shipped.Written); n > 0 {
		term.Print("taken on trust: %s whose text Bazel wrote itself: %s", words.Count(n, "file"), words.Paths(shipped.Written))
	}
	if n := len(shipped.SystemLinks); n > 0 {
		term.Print("not followed: %s to files of the system, as Bazel's graph states them: %s", words.Count(n, "link"), words.Paths(shipped.SystemLinks))
	}
	if shipped.Unread > 0 {
		term.Print("not read: %s that Bazel has not downloaded, so the gate has judged only digests", words.Count(shipped.Unread, "file"))
	}
	if shipped.Uncompared > 0 {
		term.Print("not compared: %s, because the graph lacks a part of their arguments or variables. gavel bazel closes this gap", words.Count(shipped.Uncompared, "command"))
	}
	for _, a := range shipped.Accepted {
		if a.Unconfirmed > 0 {
			term.Print("accepted: %s, with %s that no other machine has confirmed", cli.Visible(a.Target), words.Count(a.Unconfirmed, "result"))
		} else {
			term.Print("accepted: %s, which has no unconfirmed result of its own, or is no rule of this build", cli.Visible(a.Target))
		}
	}
}

// showTests names the tests whose status no other machine has confirmed.
func showTests(term *cli.Terminal, found *client.Confirmed) {
	for _, x := range found.Flaky[:min(len(found.Flaky), maxShown)] {
		name := cmp.Or(x.Target, words.First(x.Outputs), "a test of build "+client.ShortID(x.Build))
		early := ""
		if x.Outvoted {
			early = ". Bazel was told early that it passed, and the verdict is that it failed"
		}
		term.Print("flaky: %s has runs that differ, so its status is not confirmed%s", cli.Visible(name), early)
	}
	if len(found.Flaky) > maxShown {
		term.Print("and %d more flaky tests", len(found.Flaky)-maxShown)
	}
	if found.TestsOnce > 0 {
		term.Print("%s ran once as requested, so no status of these is confirmed", words.Count(found.TestsOnce, "test action"))
	}
}

// maxShown limits how many unconfirmed results of one kind the text report lists. A farm that verifies only a sample of
// its builds has thousands of them.
const maxShown = 20

// causes collects the report lines that explain why a check failed. A result that is unconfirmed only because of one of
// its inputs gets no line, and is only counted.
type causes struct {
	kinds   [][]string      // the lines of each kind of cause
	outputs map[string]bool // of the causes
	places  map[string]int  // of each path in inputs
	inputs  []spoiledInput  // in the order in which they were met
}

// spoiledInput is a wrong or unconfirmed file from which other results were built.
type spoiledInput struct {
	path, why string
	results   int
	outputs   []string // of those results
}

func (c *causes) addKind() { c.kinds = append(c.kinds, nil) }

func (c *causes) add(line string, outputs []string) {
	last := len(c.kinds) - 1
	c.kinds[last] = append(c.kinds[last], line)
	for _, o := range outputs {
		c.outputs[o] = true
	}
}

func (c *causes) count(input, why string, outputs []string) {
	at, known := c.places[input]
	if !known {
		at = len(c.inputs)
		c.places[input] = at
		c.inputs = append(c.inputs, spoiledInput{path: input, why: why})
	}
	c.inputs[at].results++
	c.inputs[at].outputs = append(c.inputs[at].outputs, outputs...)
}

func (c *causes) addFallen(list []client.Fallen) {
	c.addKind()
	for _, x := range list {
		switch {
		case x.Upload != nil:
			c.add(ui.WithdrawnLine(x), x.Outputs)
		case x.With != "":
			c.count(x.With, "it did not hold", x.Outputs)
		default:
			c.add(ui.ResultLine(x.Build, x.Action, x.Target, x.Outputs, whyFallen(x)), x.Outputs)
		}
	}
}

func (c *causes) addUnconfirmed(list []client.Unconfirmed) {
	c.addKind()
	for _, x := range list {
		if x.With != "" {
			c.count(x.With, x.Why, x.Outputs)
		} else {
			c.add(unconfirmedLine(x), slices.Concat(x.Outputs, x.Differing, x.Matching))
		}
	}
}

// unconfirmedLine describes a result that is not confirmed. If its runs differ in only some outputs, it names these.
func unconfirmedLine(x client.Unconfirmed) string {
	if len(x.Matching) == 0 {
		return ui.ResultLine(x.Build, x.Action, x.Target, x.Outputs, cli.Visible(x.Why))
	}
	why := "only this output differs"
	if len(x.Differing) > 1 {
		why = fmt.Sprintf("only these %d outputs differ", len(x.Differing))
	}
	why += " from build to build, but that leaves the action's " + words.Count(len(x.Matching), "other output") + " unconfirmed too"
	return ui.ResultLine(x.Build, x.Action, x.Target, x.Differing, why)
}

func (c *causes) addUploads(list []client.UsedUpload) {
	c.addKind()
	for _, u := range list {
		name := cmp.Or(strings.TrimSpace(cli.Visible(u.Target)+"  "+words.First(u.Outputs)), "action "+u.Action)
		why := "no build of the farm has confirmed it"
		if u.Made {
			why = "Bazel ran its command locally, and " + why
		}
		c.add(fmt.Sprintf("upload of %s  %s: %s", u.Uploader, name, why), u.Outputs)
	}
}

// show prints the causes. hasJSON says that the command has the flag --json, which gavel bazel lacks.
func (c *causes) show(term *cli.Terminal, hasJSON bool) {
	var earlier []string // causes that are not among the checked results
	var heirOutputs []string
	heirs := 0
	for _, in := range c.inputs {
		if c.outputs[in.path] {
			heirs += in.results
			heirOutputs = append(heirOutputs, in.outputs...)
		} else {
			earlier = append(earlier, fmt.Sprintf("the input %s of %s: %s", cli.Visible(in.path), words.Count(in.results, "result"), cli.Visible(in.why)))
		}
	}
	for _, lines := range append(c.kinds, earlier) {
		for _, text := range lines[:min(len(lines), maxShown)] {
			term.Print("%s", text)
		}
		switch more := len(lines) - maxShown; {
		case more > 0 && hasJSON:
			term.Print("and %d more: --json lists them", more)
		case more > 0:
			term.Print("and %d more: the gate names them when these are repaired", more)
		}
	}
	switch {
	case len(heirOutputs) > 0:
		term.Print("built from these: %s, with %s", words.Count(heirs, "result"), words.Paths(heirOutputs))
	case heirs > 0:
		term.Print("built from these: %s", words.Count(heirs, "result"))
	}
}

func whyFallen(x client.Fallen) string {
	switch {
	case x.Why != "":
		return x.Why
	case x.WithdrawnBy != "":
		return "challenge " + client.ShortID(x.WithdrawnBy) + " has withdrawn the result"
	case x.Warm:
		return "it was only built warm, and a cold run has another result"
	case x.Direct != nil && x.Build == "":
		return "it is a direct answer of " + x.Direct.Worker + ", and the farm could not build it again"
	case x.Direct != nil:
		return x.Direct.Worker + " gave Bazel a result that this build does not have"
	}
	return "no other machine has this result"
}
