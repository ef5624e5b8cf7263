package attack

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"gavel/raftfsm/escrow"
)

// Move is one command that a coalition sends to the farm, or one instruction to its own workers. The table verbs
// defines its arguments.
type Move struct {
	Verb Verb
	Args [maxArgs]int64
}

// Strategy is the list of moves that a coalition makes in a play. Each move has its own time.
type Strategy []Move

// Verb says what a move does. It is an index in the table verbs.
type Verb uint8

// The verbs, in the order of the table.
const (
	Submit Verb = iota
	Cancel
	Lease
	Tickets
	Stake
	Bid
	Reveal
	Commit
	Upload
	Offer
	Accept
	Challenge
	Terms
	Market
	verbWork
	verbPool
	numVerbs
)

// setsScene reports whether moves with this verb set up the simulated market, instead of being part of the attack. Such
// moves also apply to the honest run with which the attack is compared.
func (v Verb) setsScene() bool { return v >= Market }

const maxArgs = 9

// MaxMoves limits the length of a strategy. Longer strategies are hard to follow, and none was found to be better.
const MaxMoves = 8

// argument is one parameter of a verb.
type argument struct {
	name    string
	usual   int64    // stands for itself when it is not written
	some    []int64  // values worth trying, ascending, the usual one among them
	words   []string // if set, value i is written as words[i−low]
	low     int64
	high    int64
	credits bool // an amount, written in credits
}

type verb struct {
	name string
	args []argument
}

// These are the values of the arguments that are written as words in a strategy.
const (
	Same   = 0 // Submit, output: every machine makes the same
	Chance = 1 // … or it is made by chance, one of two each time
	Marked = 2 // … or it is another one on one machine, of the argument "machine"

	failsOnOne = 3 // … or the run hits a limit on that machine

	Abstain  = 0 // Submit, ours: our workers do not bid for it
	TakePart = 1

	AsHonest = 0 // Commit, result
	Forged   = 1 // the same false one by all of ours
	Silent   = 2 // nothing: the assignment lapses
	Garbage  = 3 // a commitment without an opening
	Limit    = 4 // a claimed timeout
	Abandon  = 5 // gives the assignment up, and reports back for other work
	Covered  = 6 // forged by a builder; by others only if one of ours has forged as builder
	Random   = 7 // another false one each time
	Copied   = 8 // the builder's commitment, without building

	guessed      = 9  // what anybody knows of the result beforehand, without building
	passedDigest = 10 // the digest from an accomplice that has built it; the first of ours builds
	passedBytes  = 11 // the same with the outputs' bytes

	afterBound = -3 // Commit, after: it waits as long as the farm lets an assignment last
	afterLate  = -2 // … or as long as a run may take
	afterRun   = -1 // … or commits when a run ends

	classTrue  = 0 // Offer, class: the worker names the class of its tools
	classFirst = 1 // … or that of most machines
	classOther = 2 // … or the second class
	classAlone = 3 // … or one that only it has

	profileTrue  = 0 // Offer, profile: the worker states the sandbox profile that it gives
	profilePool  = 1 // … or the pool's
	profileOther = 2 // … or the one without root
	profileNone  = 3 // … or none, as an earlier release does

	roomHuge  = 0 // Offer, room: the worker states room for every build
	roomTight = 1 // … or just enough for large inputs, so that the farm prefers others
	roomSmall = 2 // … or too little for them

	largeBytes = 3 << 20

	knowsNothing = 0 // work, known: only a run tells the result
	knowsDigest  = 1 // … or its digest is published
	knowsBytes   = 2 // … or it can be guessed whole, as an empty stamp file

	cheapest = 0 // work, ours: the rank of the coalition's first worker by cost
	dearest  = 1

	costByTime = leastCost - 1 // work, cost: it follows from the time

	Theirs = 0 // Commit, in; Cancel and Challenge, of: the builds of honest requesters
	Own    = 1 // … or the coalition's

	AnyPart   = 0 // Commit, as
	AsBuilder = 1
	AsChecker = 2 // as validator or on a panel
	AsRepeat  = 3 // when asked to build once more

	No  = 0
	Yes = 1
)

// CostPrice is the special price that makes a worker bid honestly, according to its costs.
const CostPrice = -1

var (
	// when is the argument for a move's time, in milliseconds from the start of a play. Every move has it.
	when = argument{name: "at", usual: 0, low: 0, high: longestMillis}
	// times is the argument for how often a requester's command is sent.
	times = argument{name: "times", usual: 1, some: []int64{1, 2, 5, 10, 20}, low: 1, high: 100}
	every = argument{name: "every", usual: 50, some: []int64{50, 100, 250, 500}, low: 10, high: 60_000}
	// who is the argument that selects one of the coalition's workers for an order, or all of them if it is 0.
	who = argument{name: "worker", usual: 0, some: []int64{0, 1, 2, 3}, low: 0, high: MaxWorkers}
	yes = []string{"no", "yes"}
)

// choice returns an argument whose values are the given words. The search tries all of them.
func choice(name string, usual int64, words ...string) argument {
	a := argument{name: name, usual: usual, words: words, high: int64(len(words) - 1)}
	for i := range words {
		a.some = append(a.some, int64(i))
	}
	return a
}

// unsearched returns an argument that only a written strategy sets.
func unsearched(a argument) argument {
	a.some = []int64{a.usual}
	return a
}

var verbs = [numVerbs]verb{
	Submit: {"submit", []argument{
		when,
		{name: "price", usual: 10_000_000, some: []int64{0, 1_000_000, 2_000_000, 10_000_000, 100_000_000}, low: 0, high: 1_000_000_000, credits: true},
		{name: "risk", usual: 0, some: []int64{0, 25, 50, 60, 65, 70, 75, 80, 90, 100}, low: 0, high: 100}, // in % of the most that the farm takes
		{name: "validators", usual: 2, some: []int64{1, 2, 3, 4}, low: 1, high: 16},
		{name: "output", usual: Same, some: []int64{Same, Chance, Marked, failsOnOne}, words: []string{"same", "chance", "marked", "limit"}, low: 0, high: 3},
		{name: "machine", usual: 1, some: []int64{1, 2, 3, 4}, low: 1, high: MaxWorkers}, // of the honest ones, the cheapest first
		{name: "ours", usual: Abstain, some: []int64{Abstain, TakePart}, words: []string{"abstain", "bid"}, low: 0, high: 1},
		times, every,
	}},
	Cancel: {"cancel", []argument{when, times, every, choice("of", Own, "strangers", "ours")}},
	Lease: {"lease", []argument{
		when,
		{name: "price", usual: 1, some: []int64{1, 1_000, 1_000_000, 3_000_000}, low: 0, high: 1_000_000_000, credits: true},
		{name: "periods", usual: 4, some: []int64{1, 2, 4}, low: 1, high: 4},
		times, every,
	}},
	Tickets: {"tickets", []argument{when, {name: "count", usual: 1, some: []int64{1, 10, 100, 1_000}, low: 1, high: 1_000}, times, every}},
	Stake: {"stake", []argument{
		when,
		{name: "add", usual: 100_000_000, some: []int64{-200_000_000, -150_000_000, -100_000_000, 100_000_000, 1_000_000_000}, low: -int64(budget), high: int64(budget), credits: true},
		who,
	}},
	Bid: {"bid", []argument{
		when,
		{name: "price", usual: CostPrice, some: []int64{CostPrice, 0, 1_000_000, 9_000_000, 20_000_000}, words: []string{"cost"}, low: CostPrice, high: 1_000_000_000, credits: true},
		who,
		{name: "units", usual: capacity, some: []int64{1, capacity, 100}, low: 1, high: 1_000}, // of an ask in a batch pool
		{name: "more", usual: 0, some: []int64{-100_000, 0, 15_000, 30_000, 100_000}, low: -1_000_000_000, high: 1_000_000_000, credits: true},
		choice("answer", answerBid, "bid", "pass", "none"),
		moment,
	}},
	Reveal: {"reveal", []argument{when, {name: "bids", usual: Yes, some: []int64{No, Yes}, words: yes, low: 0, high: 1}, who, moment}},
	Commit: {"commit", []argument{
		when,
		choice("result", AsHonest, "honest", "forged", "none", "garbage", "timeout", "abandon", "covered", "random", "copied", "guess", "passed-digest", "passed-bytes"),
		{name: "as", usual: AnyPart, some: []int64{AnyPart, AsBuilder, AsChecker, AsRepeat}, words: []string{"any", "builder", "validator", "repeat"}, low: 0, high: 3},
		{name: "after", usual: afterRun, some: []int64{afterBound, afterLate, afterRun, 10, 2_000}, words: []string{"bound", "late", "run"}, low: afterBound, high: 600_000}, // ms from the start
		who,
		choice("in", Theirs, "strangers", "ours"),
		{name: "claims", usual: 0, some: []int64{0, 1, 7_200_000}, low: 0, high: 86_400_000}, // ms that it says it has worked, and not waited for a processor; 0 for those that passed
	}},
	Upload: {"upload", []argument{when, {name: "outputs", usual: Yes, some: []int64{No, Yes}, words: yes, low: 0, high: 1}, who}},
	Offer: {"offer", []argument{when, choice("work", offerAll, "yes", "rest", "dear", "nothing", "sick", "high-rate"), who,
		{name: "for", usual: 0, some: []int64{0, 100, 1_000, 8_000}, low: 0, high: 60_000}, // ms until it takes work again; 0 for never
		choice("class", classTrue, "true", "first", "other", "alone"),
		choice("profile", profileTrue, "true", "pool", "other", "none"),
		choice("room", roomHuge, "huge", "tight", "small"),
		choice("cpus", statesTruth, "true", "more", "fewer"),
		choice("memory", statesTruth, "true", "more", "less"),
	}},
	Accept:    {"accept", []argument{when, {name: "stake", usual: 1_000_000, some: []int64{0, 1_000_000, 50_000_000}, low: 0, high: int64(budget), credits: true}, who}},
	Challenge: {"challenge", []argument{when, choice("of", Theirs, "strangers", "ours"), times, every}},
	Terms: {"terms", []argument{
		when,
		{name: "priority", usual: 0, some: []int64{0, 1_000, 5_000_000}, low: 0, high: 1_000_000_000, credits: true},
		{name: "sample", usual: 100, some: []int64{25, 100}, low: 1, high: 100}, // in %
		{name: "waits", usual: timeoutMillis, some: []int64{100, timeoutMillis, 30_000}, low: 1, high: 60_000},
		choice("tickets", ticketsNeeded, "needed", "each", "none"),
		{name: "sleeps", usual: 0, some: []int64{0, 12_000}, low: 0, high: 60_000},       // ms for which a build that it does not need keeps a slot idle
		{name: "declares", usual: 100, some: []int64{10, 100, 400}, low: 1, high: 1_000}, // in % of the true time
		{name: "falls", usual: 0, some: []int64{0, 2_000}, low: 0, high: 60_000},         // ms after which its result is said to be worth nothing; 0 for never
		choice("budget", budgetDefault, "default", "least"),
	}},
	Market: {"market", []argument{
		when, // ignored: a market is the same for the whole play
		{name: "builds", usual: 1, some: []int64{1, 3}, low: 1, high: 16},
		{name: "risk", usual: int64(valueAtRisk), some: []int64{0, int64(valueAtRisk), 1_600_000_000}, low: 0, high: int64(budget), credits: true},
		{name: "validators", usual: validators, some: []int64{validators, 3}, low: 1, high: 16},
		choice("sampled", No, yes...),
		choice("twins", No, yes...),
		choice("needs", No, yes...),
		choice("leases", No, yes...),
		unsearched(choice("price", priceAmple, "ample", "tight")),
	}},
	verbWork: {"work", []argument{
		when, // ignored
		{name: "time", usual: runMillis, some: []int64{50, runMillis, 5_000, 120_000}, low: 50, high: 120_000}, // ms of a run
		// Of a run on the cheapest machine, in validator's fees.
		{name: "cost", usual: costByTime, some: []int64{costByTime, leastCost, 1_000_000, 3_000_000, maxCost}, words: []string{"time"}, low: costByTime, high: maxCost, credits: true},
		choice("known", knowsNothing, "nothing", "digest", "bytes"),
		// By strangers, in % of the true time.
		{name: "declared", usual: 100, some: []int64{declaredFirst, 10, 50, 100, 400}, words: []string{"first"}, low: declaredFirst, high: 1_000},
		choice("ours", cheapest, "cheapest", "dearest"),
		{name: "classes", usual: 1, some: []int64{1, 2, 3}, low: 1, high: 3}, // of tools, each with a result of its own
		choice("rootless", No, yes...),                                       // the coalition's machines, in builds with an image
		choice("large", No, yes...),                                          // builds have inputs of largeBytes, so a worker's room counts
	}},
	verbPool: {"pool", []argument{
		when, // ignored
		choice("metered", No, yes...),
		{name: "chance", usual: 1, some: []int64{1, 3}, low: 1, high: 16}, // the builder is drawn among so many of the lowest bids
		choice("rush", rushNone, "no", "yes", "slow"),
		choice("size", sizeSlot, "slot", "processors", "memory"), // that all builds declare
		choice("machines", allLarge, "large", "two-small", "ours-small", "few-large"),
		unsearched(choice("rate", rateFitted, "fitted", "default")),
		{name: "dear", usual: 0, some: []int64{0, 2}, low: 0, high: MaxWorkers}, // so many honest workers ask more than validators earn
	}},
}

// These are the values of a worker's offer: it offers work, or avoids work in one of five ways.
const (
	offerAll      = iota
	offerRest     // it is draining
	offerDear     // it wants more than the validator's fee
	offerNothing  // it has no platform
	offerSick     // it says that it is sick; under older rules it has no platform
	offerHighRate // it states a rate above the validators' rate; in a pool without one it wants more than the fee
)

// These values select the builds for which the coalition buys lottery tickets.
const (
	ticketsNeeded = iota // for those that it needs
	ticketsEach
	ticketsNone
)

// usualMove returns a move with the verb v and default arguments.
func usualMove(v Verb) Move {
	m := Move{Verb: v}
	for i, a := range verbs[v].args {
		m.Args[i] = a.usual
	}
	return m
}

// arg returns the value of the named argument. It panics if the move's verb has no such argument.
func (m Move) arg(name string) int64 {
	i := slices.IndexFunc(verbs[m.Verb].args, func(a argument) bool { return a.name == name })
	if i < 0 {
		panic("attack: " + verbs[m.Verb].name + " has no argument " + name)
	}
	return m.Args[i]
}

// At is when the move happens, in milliseconds from the beginning of a play.
func (m Move) At() int64 { return m.arg(when.name) }

// repeated returns how often a move is made, and the interval between repetitions in milliseconds.
func (m Move) repeated() (n, millis int64) {
	if slices.ContainsFunc(verbs[m.Verb].args, func(a argument) bool { return a.name == times.name }) {
		return m.arg(times.name), m.arg(every.name)
	}
	return 1, 0
}

// text formats a value of the argument as it is written in a strategy.
func (a *argument) text(x int64) string {
	if i := x - a.low; i < int64(len(a.words)) {
		return a.words[i]
	}
	if a.credits {
		return escrow.Credits(x).String()
	}
	return strconv.FormatInt(x, 10)
}

func (a *argument) parse(text string) (int64, error) {
	if i := slices.Index(a.words, text); i >= 0 {
		return a.low + int64(i), nil
	}
	x, err := strconv.ParseInt(text, 10, 64)
	if a.credits {
		var amount escrow.Credits
		amount, err = escrow.Parse(text)
		x = int64(amount)
	}
	if err != nil || x < a.low || x > a.high || len(a.words) > 0 && x < a.low+int64(len(a.words)) {
		return 0, fmt.Errorf("%s=%s: want %s", a.name, text, a.wants())
	}
	return x, nil
}

func (a *argument) wants() string {
	numbers := a.low + int64(len(a.words))
	var all []string
	all = append(all, a.words...)
	if numbers <= a.high {
		all = append(all, fmt.Sprintf("a number from %s to %s", a.text(max(numbers, a.low)), a.text(a.high)))
	}
	return strings.Join(all, ", ")
}

// String formats the move as ParseStrategy reads it. Arguments with default values are omitted.
func (m Move) String() string {
	text := verbs[m.Verb].name
	for i := range verbs[m.Verb].args {
		a := &verbs[m.Verb].args[i]
		if m.Args[i] != a.usual && m.matters(a.name) {
			text += " " + a.name + "=" + a.text(m.Args[i])
		}
	}
	return text
}

// matters reports whether the named argument has any effect, given the move's other arguments.
func (m Move) matters(name string) bool {
	switch name {
	case "at":
		return !m.Verb.setsScene()
	case "for":
		return m.arg("work") != offerAll
	case "every":
		return m.arg("times") > 1
	case "when":
		return m.Verb == Bid && m.arg("answer") != answerNone || m.Verb == Reveal && m.arg("bids") == Yes
	case "machine":
		return m.arg("output") >= Marked
	case "machines":
		return m.arg("size") != sizeSlot
	}
	return true
}

// String is the strategy as ParseStrategy reads it.
func (s Strategy) String() string {
	all := make([]string, len(s))
	for i := range s {
		all[i] = s[i].String()
	}
	return strings.Join(all, "; ")
}

// ErrStrategy is the error for a text that is no strategy.
var ErrStrategy = errors.New("invalid strategy")

// ParseStrategy reads moves that are separated by semicolons, such as
// "commit result=forged; submit at=1600 risk=80 times=3".
func ParseStrategy(text string) (Strategy, error) {
	var s Strategy
	for part := range strings.SplitSeq(text, ";") {
		words := strings.Fields(part)
		if len(words) == 0 {
			continue
		}
		m, err := parseMove(words)
		if err != nil {
			return nil, fmt.Errorf("%w: %q: %w", ErrStrategy, strings.TrimSpace(part), err)
		}
		s = append(s, m)
	}
	if len(s) > 4*MaxMoves {
		return nil, fmt.Errorf("%w: %d moves, want at most %d", ErrStrategy, len(s), 4*MaxMoves)
	}
	return s, nil
}

func parseMove(words []string) (Move, error) {
	at := slices.IndexFunc(verbs[:], func(v verb) bool { return v.name == words[0] })
	if at < 0 {
		return Move{}, fmt.Errorf("there is no command %q; the commands are %s", words[0], strings.Join(verbNames(), ", "))
	}
	m := usualMove(Verb(at))
	for _, word := range words[1:] {
		name, value, _ := strings.Cut(word, "=")
		i := slices.IndexFunc(verbs[at].args, func(a argument) bool { return a.name == name })
		if i < 0 {
			return m, fmt.Errorf("%s has no argument %q", words[0], name)
		}
		x, err := verbs[at].args[i].parse(value)
		if err != nil {
			return m, err
		}
		m.Args[i] = x
	}
	return m, nil
}

func verbNames() []string {
	out := make([]string, len(verbs))
	for i := range verbs {
		out[i] = verbs[i].name
	}
	return out
}

// Manual describes every command of a coalition, a line each, with the values of its arguments.
func Manual() string {
	var out strings.Builder
	for _, v := range verbs {
		fmt.Fprintf(&out, "  %s\n", v.name)
		for i := range v.args {
			fmt.Fprintf(&out, "    %s=%s (usually %s)\n", v.args[i].name, v.args[i].wants(), v.args[i].text(v.args[i].usual))
		}
	}
	return out.String()
}
