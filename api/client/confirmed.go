package client

import (
	"cmp"
	"slices"

	"gavel/internal/assurance"
	"gavel/verify/dossier"
)

// Confirmed is the report of Farm.Confirm, Farm.ConfirmInvocation and Farm.ConfirmBazel: whether the results that an account received turned out to be correct.
type Confirmed struct {
	// Early is true if the farm hands out results before it has verified them.
	Early bool `json:"early"`
	// Builds is the number of builds that were checked. One build can have many actions.
	Builds int `json:"builds"`
	// Hits is the number of different results that came from the action cache. They are checked too.
	Hits int `json:"hits,omitempty"`
	// Fallen lists the refuted results, and the results that were built from them. A result comes after the refuted result that it was built from.
	Fallen []Fallen `json:"fallen"`
	// Unchecked counts the actions whose result differs on each run or on each machine. Nobody can confirm them.
	Unchecked int `json:"unchecked,omitempty"`
	// NotReproducible lists the actions that Unchecked counts.
	NotReproducible []Unconfirmed `json:"not_reproducible,omitempty"`
	// NotRebuilt lists the results that lack a check: no second machine built them, or every run that got them was warm (used
	// directories kept from earlier builds), or their validators were drawn from too few, or one of their inputs came from an unconfirmed step.
	// With a graph it also lists the files that no worker made.
	NotRebuilt []Unconfirmed `json:"not_rebuilt,omitempty"`
	// Uploads lists the results that clients put into the action cache and that the account then used. No verified build has confirmed them.
	Uploads []UsedUpload `json:"uploads,omitempty"`
	// TestsOnce counts the tests that ran only once, at the requester's wish. No second worker checked their status.
	TestsOnce int `json:"tests_once,omitempty"`
	// Answers is the number of distinct results that one run of Bazel received. Confirm does not set it.
	Answers int `json:"answers,omitempty"`
	// Flaky lists the tests whose runs gave different results. Each test appears once. Confirm does not set it.
	Flaky []Unconfirmed `json:"flaky,omitempty"`
	// Nothing is true if the account received no result at all, not even from the cache.
	Nothing bool `json:"nothing,omitempty"`
	// Keyless is true if programs on this machine called the farm without a key, and received results that may be wrong.
	// Such calls use another account, which this check did not cover.
	Keyless bool `json:"keyless,omitempty"`
	// Partial is true if cache hits may be missing, because a coordinator began to record them only during the checked period, as after an upgrade.
	Partial bool `json:"partial,omitempty"`
	// Unfollowed says why some inputs or steps could not be checked. It is empty if all were checked.
	Unfollowed string `json:"unfollowed,omitempty"`
	// AlsoUnfollowed has all further reasons of that kind.
	AlsoUnfollowed []string `json:"also_unfollowed,omitempty"`
	// Invocations are the given ids of which the farm has a record, and Unrecorded are the others.
	Invocations []string `json:"invocations,omitempty"`
	Unrecorded  []string `json:"unrecorded,omitempty"`
	// Unexplained lists the generated inputs that no step of the farm made. Bazel wrote them, or a local command did. Only a graph tells which.
	Unexplained []string `json:"unexplained,omitempty"`
	// Count says who vouches for the weakest step. It is nil if there is no step. Tests that ran once and the
	// unconfirmed results of accepted targets are not in the count.
	Count *dossier.Count `json:"count,omitempty"`
	// Outvoted lists the workers whose results other workers have overruled in the checked builds, sorted by name. That fails no check.
	Outvoted []OutvotedWorker `json:"outvoted,omitempty"`
	// Shipped is set if a graph was checked.
	Shipped *Shipped `json:"shipped,omitempty"`
}

// OutvotedWorker is a worker that sent another result than the farm accepted. It is faulty, or it has tried a forgery.
type OutvotedWorker struct {
	Worker string   `json:"worker"`
	Builds []string `json:"builds"`
}

// Shipped says what was checked by Bazel's graph.
type Shipped struct {
	Files int `json:"files"`
	Tests int `json:"tests"` // each shard of a test counts
	// Commands counts the commands of these files and tests, and all commands below them.
	Commands int `json:"commands"`
	// Unread counts the files that Bazel has not downloaded. Only their digests were judged.
	Unread int `json:"unread,omitempty"`
	// Uncompared counts the commands that have passed although the graph lacks a part of their arguments or variables.
	Uncompared int `json:"uncompared,omitempty"`
	// Flags are the flags of Bazel that send the local actions to the farm.
	Flags []string `json:"flags,omitempty"`
	// Ask lists the failed outputs that Bazel has kept from elsewhere. Once they are deleted, Bazel asks the farm for them. Rebuild lists
	// the outputs with weak steps, for which Bazel must skip the cache too. These paths begin at the execution root.
	Ask     []string `json:"ask,omitempty"`
	Rebuild []string `json:"rebuild,omitempty"`
	// Written are the shipped files whose text Bazel wrote itself, and which the graph lacks. They pass with any content.
	Written []string `json:"written,omitempty"`
	// Accepted lists each accepted target.
	Accepted []AcceptedTarget `json:"accepted,omitempty"`
}

// AcceptedTarget is a target whose own outputs need no confirmation.
type AcceptedTarget struct {
	Target string `json:"target"`
	// Unconfirmed counts its results that passed only because it is accepted.
	Unconfirmed int `json:"unconfirmed"`
}

// DirectAnswer is the data that a worker signed when it answered an action directly, before the farm built the
// action; see api.DirectAnswerBytes. All fields except Worker are hexadecimal.
type DirectAnswer struct {
	Worker    string `json:"worker"`
	WorkerID  string `json:"worker_id"`
	Action    string `json:"action_digest"`
	Manifest  string `json:"manifest_digest"`
	Signature string `json:"signature"`
}

// Fallen is a result that a client received and that was later refuted.
type Fallen struct {
	Build string `json:"build"`
	// Action is the action's row number if the build is a shift, and -1 otherwise.
	Action int `json:"action"`
	// Command and Outputs are empty if the farm no longer has them, or if another account built the result.
	Command []string `json:"command"`
	Outputs []string `json:"outputs"`
	Verdict string   `json:"verdict"`
	// With names the refuted input file that this result was built from. It is set only if the input alone is at fault:
	// other machines got the same result from that input.
	With string `json:"with,omitempty"`
	// Direct is set if the result was a direct answer: one worker ran the action, and the client got the result before any build was submitted.
	// Build and Verdict then describe the later build that got a different result. Build is empty if the farm could not build the action.
	Direct *DirectAnswer `json:"direct,omitempty"`
	// WithdrawnBy is the challenge that refuted the result, if any.
	WithdrawnBy string `json:"withdrawn_by,omitempty"`
	// Upload is set if a client uploaded the result. Build is then the verified build that contradicts the upload,
	// and Command and Outputs may be truncated.
	Upload *WithdrawnUpload `json:"upload,omitempty"`
	// Warm is true if every run that got this result used directories that its worker had kept from earlier builds.
	Warm bool `json:"warm,omitempty"`
	// Target is the Bazel target of the action. It is set only if the record of an invocation or the graph names it.
	Target string `json:"target,omitempty"`
	// Why is a sentence about a file that was found by the graph, or about a test.
	Why string `json:"why,omitempty"`
}

// The values of Unconfirmed.Cause.
const (
	CauseUnsampled       = "unsampled"        // nobody built the result again
	CauseWarm            = "warm"             // every machine that got the result used directories from earlier builds
	CauseNotReproducible = "not-reproducible" // the action gives another result each time
	CauseTooFew          = "too-few"          // fewer machines vouch for the result than the caller demands
	CauseLocal           = "local"            // no worker made the file
	CauseOutdated        = "outdated"         // the farm made the file only from other sources, or by another command
	CauseOther           = "other"
)

// Unconfirmed is a result that no other machine has refuted or confirmed. Its fields mean the same as in Fallen.
type Unconfirmed struct {
	Build   string   `json:"build"`
	Action  int      `json:"action"`
	Command []string `json:"command"`
	Outputs []string `json:"outputs"`
	Warm    bool     `json:"warm,omitempty"`
	// With names a direct or indirect input that came from an unconfirmed step.
	With   string `json:"with,omitempty"`
	Target string `json:"target,omitempty"`
	// Outvoted is true for a flaky test that was reported to Bazel as passed, but whose later verdict has a different status.
	Outvoted bool `json:"outvoted,omitempty"`
	// Cause says what the result lacks, and Why says it in a sentence. If With is set, both describe that input.
	Cause string `json:"cause,omitempty"`
	Why   string `json:"why,omitempty"`
}

// Failed reports whether a result was refuted. With strict, it is also true if a result is not confirmed.
func (c *Confirmed) Failed(strict bool) bool {
	return len(c.Fallen) > 0 || strict && len(c.NotRebuilt)+len(c.NotReproducible)+len(c.Uploads) > 0
}

// Holds reports whether the check passes: no result has failed it, and everything that was asked for could be checked. With strict,
// other machines have then confirmed each result. Keyless does not count, because it concerns another account.
func (c *Confirmed) Holds(strict bool) bool {
	switch {
	case c.Failed(strict), len(c.Unrecorded) > 0:
		return false
	case len(c.Invocations) > 0:
		return c.Unfollowed == "" && (!strict || c.Answers > 0 || c.Shipped != nil)
	}
	return !strict || !c.Nothing && !c.Partial && c.Unfollowed == ""
}

// Add merges the findings for another account or invocation into c.
func (c *Confirmed) Add(o *Confirmed) {
	c.Early, c.Builds, c.Unchecked = c.Early || o.Early, c.Builds+o.Builds, c.Unchecked+o.Unchecked
	c.Hits, c.Answers, c.TestsOnce, c.Flaky = c.Hits+o.Hits, c.Answers+o.Answers, c.TestsOnce+o.TestsOnce, append(c.Flaky, o.Flaky...)
	c.AlsoUnfollowed = union(c.AlsoUnfollowed, o.AlsoUnfollowed)
	c.Uploads, c.Unfollowed = append(c.Uploads, o.Uploads...), cmp.Or(c.Unfollowed, o.Unfollowed)
	c.Nothing, c.Keyless, c.Partial = c.Nothing && o.Nothing, c.Keyless && o.Keyless, c.Partial || o.Partial
	for _, x := range o.Fallen {
		// Skip duplicates. If one account's build withdraws the other's upload,
		// both accounts report it.
		if x.Upload == nil || !slices.ContainsFunc(c.Fallen, func(y Fallen) bool { return y.Upload != nil && *y.Upload == *x.Upload }) {
			c.Fallen = append(c.Fallen, x)
		}
	}
	c.NotReproducible, c.NotRebuilt = append(c.NotReproducible, o.NotReproducible...), append(c.NotRebuilt, o.NotRebuilt...)
	c.Count = assurance.Weakest(c.Count, o.Count)
	for _, w := range o.Outvoted {
		c.addOutvoted(w.Worker, w.Builds)
	}
	c.Shipped = cmp.Or(c.Shipped, o.Shipped)
	c.Unexplained = union(c.Unexplained, o.Unexplained)
	c.Invocations = union(c.Invocations, o.Invocations)
	c.Unrecorded = slices.DeleteFunc(union(c.Unrecorded, o.Unrecorded), func(id string) bool { return slices.Contains(c.Invocations, id) })
}

func (c *Confirmed) addOutvoted(worker string, builds []string) {
	at, found := slices.BinarySearchFunc(c.Outvoted, worker, func(w OutvotedWorker, name string) int { return cmp.Compare(w.Worker, name) })
	if !found {
		c.Outvoted = slices.Insert(c.Outvoted, at, OutvotedWorker{Worker: worker})
	}
	c.Outvoted[at].Builds = union(c.Outvoted[at].Builds, builds)
}

// union returns the strings of both lists, sorted and each once.
func union(a, b []string) []string {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(a, b))))
}
