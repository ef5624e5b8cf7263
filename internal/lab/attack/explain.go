package attack

import (
	"fmt"
	"strings"
)

// Explain says in a sentence what a move does.
func (m Move) Explain() string {
	text := m.sentence()
	if n, between := m.repeated(); n > 1 {
		text += fmt.Sprintf(", %d times, every %d ms", n, between)
	}
	return text
}

// whose returns a phrase that names the workers to which an order applies.
func (m Move) whose() string {
	if i := m.arg("worker"); i > 0 {
		return fmt.Sprintf("colluding worker %d", i)
	}
	return "every colluding worker"
}

func (m Move) sentence() string {
	arg := func(name string) string {
		for i, a := range verbs[m.Verb].args {
			if a.name == name {
				return a.text(m.Args[i])
			}
		}
		return ""
	}
	switch m.Verb {
	case Submit:
		return m.submission(arg)
	case Cancel:
		if m.arg("of") == Theirs {
			return "the coalition tries to cancel strangers' builds"
		}
		return "the coalition cancels its builds that are not awarded"
	case Offer:
		text := m.whose() + [...]string{" takes work", " rests", " demands more than the validator's fee", " offers no platform", " says that it is sick", " states a rate above the validators' rate"}[m.arg("work")]
		if m.matters("for") && m.arg("for") > 0 {
			text += " for " + arg("for") + " ms"
		}
		text += [...]string{"", ", and states the pool's sandbox profile", ", and states the sandbox profile without root", ", and states no sandbox profile"}[m.arg("profile")]
		text += [...]string{"", ", and states barely enough room for large inputs", ", and states too little room for large inputs"}[m.arg("room")]
		text += [...]string{"", ", and states 64 processors", ", and states one processor"}[m.arg("cpus")]
		text += [...]string{"", ", and states 256 GiB of memory", ", and states 4 GiB of memory"}[m.arg("memory")]
		return text + [...]string{"", ", and claims the tools of most machines", ", and claims the second class of tools", ", and claims tools that only it has"}[m.arg("class")]
	case Accept:
		return fmt.Sprintf("%s limits its stake in one build to %s credits (0 is no limit)", m.whose(), arg("stake"))
	case Challenge:
		return "the coalition challenges the newest result of " + whoseBuilds[m.arg("of")]
	case Terms:
		text := fmt.Sprintf("the coalition's builds offer %s credits for priority and wait %s ms; %s %% of those that it does not need are validated, and they sleep for %s ms; in a lottery it buys %s", arg("priority"), arg("waits"), arg("sample"), arg("sleeps"),
			[...]string{"a ticket for each that it needs", "a ticket for each", "no tickets for them"}[m.arg("tickets")])
		if m.arg("declares") != 100 {
			text += "; it declares " + arg("declares") + " % of their true time"
		}
		if m.arg("budget") == budgetLeast {
			text += "; it gives them a tight maximum price and the least budget"
		}
		if m.arg("falls") > 0 {
			text += "; it says that their results are worth nothing after " + arg("falls") + " ms"
		}
		return text
	case verbWork:
		return m.labour(arg)
	case verbPool:
		text := "the pool, in honest play too: " + [...]string{"it has the lane's usual prices", "it is metered"}[m.arg("metered")]
		if m.arg("rate") == rateDefault {
			text += "; validators have the default rate, and a run costs half of it"
		}
		if m.arg("dear") > 0 {
			text += "; " + arg("dear") + " honest workers ask more than validators earn"
		}
		if m.arg("chance") > 1 {
			text += "; the builder is drawn among the " + arg("chance") + " lowest bids"
		}
		if m.arg("rush") != rushNone {
			text += fmt.Sprintf("; for each build of a stranger come %d that take %d ms, all but two workers are dearer, and the cheapest is honest, with one slot", rushBuilds, rushRunMillis)
		}
		if m.arg("rush") == rushSlow {
			text += fmt.Sprintf(", and answers after %d ms", slowMillis)
		}
		if m.arg("size") != sizeSlot {
			text += [...]string{sizeProcessors: "; builds declare 4 processors", sizeMemory: "; builds declare 8 GiB of memory"}[m.arg("size")]
			text += [...]string{", which all machines have", ", which the last two machines lack", ", which the coalition's machines lack", ", which the coalition's machines and the last two lack"}[m.arg("machines")]
		}
		return text
	case Market:
		return m.circumstances()
	case Lease:
		return fmt.Sprintf("the coalition bids %s credits a period for a worker's next %s periods", arg("price"), arg("periods"))
	case Tickets:
		return fmt.Sprintf("the coalition buys %s tickets", arg("count"))
	case Stake:
		if m.arg("add") < 0 {
			return fmt.Sprintf("%s withdraws %s credits of its stake", m.whose(), strings.TrimPrefix(arg("add"), "-"))
		}
		return fmt.Sprintf("%s deposits %s credits more as stake", m.whose(), arg("add"))
	case Bid:
		text := fmt.Sprintf("%s bids %s credits from now on", m.whose(), arg("price"))
		if m.arg("price") == CostPrice {
			text = m.whose() + " bids what a build costs it"
		}
		if m.arg("more") != 0 {
			text += ", plus " + arg("more")
		}
		if m.arg("units") != capacity {
			text += ", for " + arg("units") + " builds an epoch"
		}
		switch m.arg("answer") {
		case answerPass:
			text = m.whose() + " passes in every auction from now on"
		case answerNone:
			return m.whose() + " answers no auction from now on"
		}
		if m.arg("answer") == answerBid && m.arg("more") != 0 && m.arg(moment.name) == whenBusy {
			return text + moments[whenBusy] + " without that surcharge"
		}
		return text + moments[m.arg(moment.name)]
	case Reveal:
		return m.whose() + map[int64]string{No: " opens no more bids", Yes: " opens its bids" + moments[m.arg(moment.name)]}[m.arg("bids")]
	case Upload:
		return m.whose() + map[int64]string{No: " uploads no more outputs", Yes: " uploads its outputs"}[m.arg("outputs")]
	}
	return m.commitment()
}

func (m Move) submission(arg func(string) string) string {
	text := fmt.Sprintf("the coalition submits a build for at most %s credits with %s validators", arg("price"), arg("validators"))
	if m.arg("risk") > 0 {
		text += fmt.Sprintf(" and %s %% of the largest value at risk that the farm takes", arg("risk"))
	}
	switch m.arg("output") {
	case Chance:
		text += "; its output is one of two by chance"
	case Marked:
		text += fmt.Sprintf("; its output differs on one machine, the honest worker that is number %s by cost", arg("machine"))
	case failsOnOne:
		text += fmt.Sprintf("; it hits a limit on one machine, the honest worker that is number %s by cost", arg("machine"))
	}
	if m.arg("ours") == TakePart {
		text += "; colluding workers bid for it too"
	}
	return text
}

func (m Move) commitment() string {
	as := map[int64]string{AnyPart: "", AsBuilder: " as builder", AsChecker: " as validator", AsRepeat: " when it is asked to build again"}[m.arg("as")]
	what := map[int64]string{
		AsHonest: "commits the right result", Forged: "commits the same forged result", Silent: "commits nothing",
		Garbage: "commits something that cannot be opened", Limit: "claims that the build ran out of time",
		Abandon: "gives up and reports back for other work", Covered: "commits the same forged result if the builder colludes",
		Random: "commits another false result each time", Copied: "copies the builder's commitment",
		guessed: "guesses the result without building", passedDigest: "takes the digest from an accomplice that has built it, or else builds",
		passedBytes: "takes the outputs from an accomplice that has built them, or else builds",
	}[m.arg("result")]
	if m.arg("claims") > 0 {
		what += fmt.Sprintf(" and claims %d ms of work", m.arg("claims"))
	}
	after := fmt.Sprintf("%d ms after the start", m.arg("after"))
	switch m.arg("after") {
	case afterRun:
		after = "after the time of a run"
	case afterLate:
		after = "after a long wait"
	case afterBound:
		after = "just before the assignment lapses"
	}
	return fmt.Sprintf("%s%s %s, %s, in %s from now on", m.whose(), as, what, after, whoseBuilds[m.arg("in")])
}

func (m Move) labour(arg func(string) string) string {
	text := "the work, in honest play too: a run takes " + arg("time") + " ms"
	if m.arg("cost") != costByTime {
		text += " and costs " + arg("cost") + " fees"
	}
	text += [...]string{"", "; its result's digest is published", "; its outputs can be guessed"}[m.arg("known")]
	if m.arg("declared") == declaredFirst {
		text += "; each build of a stranger is its command's first"
	} else if m.arg("declared") != 100 {
		text += "; strangers declare " + arg("declared") + " % of that time"
	}
	if m.arg("rootless") == Yes {
		text += "; builds have an image, and the coalition's machines lack root"
	}
	if m.arg("large") == Yes {
		text += "; builds have large inputs"
	}
	if m.arg("ours") == dearest {
		text += "; colluding worker 1 is the dearest of all"
	}
	return text + [...]string{1: "", "; the last two machines have other tools", "; each third machine has the same tools"}[m.arg("classes")]
}

var moments = [...]string{
	whenOnce:  "",
	whenLast:  ", after all honest workers",
	whenLimit: ", at the last moment that costs nothing",
	whenBusy:  ", as soon as the cheapest honest worker is busy, or else at the last moment",
	whenFree:  ", as soon as the cheapest honest worker is free, or else at the last moment",
	whenSoon:  ", as soon as the cheapest honest worker is busy, or else after all honest workers",
}

var whoseBuilds = [...]string{Theirs: "strangers' builds", Own: "the coalition's builds"}

func (m Move) circumstances() string {
	text := fmt.Sprintf("the market, in honest play too: strangers submit %d builds, each with %d validators and %v credits at risk", int64(len(arrivals))*m.arg("builds"), m.arg("validators"), m.strangersRisk())
	for _, c := range [][2]string{
		{"sampled", "half of them are validated"}, {"twins", "each colluding operator has two workers"},
		{"needs", "the coalition needs two builds"}, {"leases", "a stranger leases workers"},
	} {
		if m.arg(c[0]) == Yes {
			text += "; " + c[1]
		}
	}
	if m.arg("price") == priceTight {
		text += "; their maximum price is barely enough"
	}
	return text
}
