package client

import (
	"cmp"
	"slices"

	"gavel/internal/assurance"
	"gavel/internal/proof/requirement"
	"gavel/verify/dossier"
)

// Confirmed is the report of Farm.Confirm, Farm.ConfirmInvocation and Farm.ConfirmBazel: whether the results that an account received turned out to be correct.
type Confirmed struct {
	// Early is true if the farm hands results to clients before it has verified those results.
	Early bool `json:"early"`
	// Unnamed is true if the farm was only found in ./farm, and does not run on this machine. A strict check then fails.
	Unnamed bool `json:"unnamed,omitempty"`
	// Trial is true if the farm counts as one machine, because it is a trial farm that the caller neither owns nor allows.
	Trial bool `json:"trial,omitempty"`
	// Builds is the number of builds that were checked. One build can have many actions.
	Builds int `json:"builds"`
	// Hits is the number of different results that came from the action cache. They are checked too.
	Hits int `json:"hits,omitempty"`
	// Fallen lists the refuted results, and the results that were built from them. A result comes after the refuted result that it was built from.
	Fallen []Fallen `json:"fallen"`
	// Unchecked counts the actions whose result differs on each run or on each machine. Nobody can confirm them.
	Unchecked int `json:"unchecked,omitempty"`
	// NotReproducible lists the actions whose result differs on each run or on each machine. Unchecked is their number.
	NotReproducible []Unconfirmed `json:"not_reproducible,omitempty"`
	// NotRebuilt lists the results that are not checked well enough. That is so if no second machine built the result, if
	// every run that got it was warm (used directories kept from earlier builds), if its validators were drawn from too few
	// workers, or if one of its inputs came from an unconfirmed step. If Bazel's action graph was checked, NotRebuilt also
	// lists the files that no worker made.
	NotRebuilt []Unconfirmed `json:"not_rebuilt,omitempty"`
	// Uploads lists the unverified results that the account used from the action cache. Clients uploaded these results, and
	// no verified build has confirmed them.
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
	// AlsoUnfollowed lists further reasons why some inputs or steps could not be checked. The field Unfollowed has the
	// first reason.
	AlsoUnfollowed []string `json:"also_unfollowed,omitempty"`
	// Invocations lists the requested Bazel invocation ids for which the farm has a record. Unrecorded lists the requested
	// ids for which it has none. If BazelBuild.Run is set, all ids count as recorded, because Bazel need not call the farm
	// if it has nothing to do.
	Invocations []string `json:"invocations,omitempty"`
	Unrecorded  []string `json:"unrecorded,omitempty"`
	// Unexplained lists the generated inputs that no step of the farm made. Either Bazel itself or a local command wrote
	// them. Only a check with Bazel's action graph can tell the two cases apart.
	Unexplained []string `json:"unexplained,omitempty"`
	// Logs lists the outputs that their targets have declared as logs. Each comes from one worker, and is not verified. A
	// check with Bazel's action graph lists only the logs that were asked for through an output group.
	Logs []string `json:"logs,omitempty"`
	// Count says how many independent parties vouch for the weakest step, the one with the fewest such parties. It is nil
	// if there is no step. It ignores tests that ran only once. It also ignores unconfirmed results of targets that the
	// caller has exempted from the check.
	Count *dossier.Count `json:"count,omitempty"`
	// Outvoted lists the workers whose results were overruled by other workers in the checked builds, sorted by name. An
	// outvoted worker does not make the check fail.
	Outvoted []OutvotedWorker `json:"outvoted,omitempty"`
	// Shipped describes the check of the built files against Bazel's action graph. It is nil if no graph was given.
	Shipped *Shipped `json:"shipped,omitempty"`
}

// OutvotedWorker is a worker whose result differed from the result that the farm accepted. The worker is faulty, or it
// has tried a forgery.
type OutvotedWorker struct {
	Worker string   `json:"worker"`
	Builds []string `json:"builds"`
}

// Shipped describes the files and tests that were checked against Bazel's action graph.
type Shipped struct {
	Files int `json:"files"`
	Tests int `json:"tests"` // each shard of a test counts
	// Commands counts the commands that produced the checked files or ran the checked tests, and all commands that they
	// depend on.
	Commands int `json:"commands"`
	// Unread counts the files that Bazel has not downloaded. Only their digests were checked.
	Unread int `json:"unread,omitempty"`
	// Uncompared counts the commands that passed the check without a full comparison, because Bazel's graph lacks some of
	// their arguments or environment variables.
	Uncompared int `json:"uncompared,omitempty"`
	// Flags are the Bazel flags that would make Bazel send its locally run actions to the farm.
	Flags []string `json:"flags,omitempty"`
	// Ask and Rebuild list the outputs that failed the check, by the cure that they need. The outputs in Ask are ones that
	// Bazel has kept from an earlier run or a cache. Deleting them makes Bazel request them from the farm. The outputs in
	// Rebuild come from steps with too few checks, so Bazel must also skip the cache for them. All paths are relative to
	// Bazel's execution root.
	Ask     []string `json:"ask,omitempty"`
	Rebuild []string `json:"rebuild,omitempty"`
	// Written lists the checked files that Bazel wrote itself, and whose text is not in the action graph. These files pass
	// the check with any content.
	Written []string `json:"written,omitempty"`
	// SystemLinks lists the checked links that lead out of the workspace as the action graph says, each as "PATH -> TARGET". The
	// files behind them are not checked.
	SystemLinks []string `json:"system_links,omitempty"`
	// Accepted lists the targets that the caller has exempted from confirmation (BazelBuild.Accept).
	Accepted []AcceptedTarget `json:"accepted,omitempty"`
}

// AcceptedTarget is a Bazel target that the caller has exempted from the check: its own outputs need no confirmation.
type AcceptedTarget struct {
	Target string `json:"target"`
	// Unconfirmed counts the target's results that passed the check only because the target is exempt.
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
	// Action is the action's index if the build is a shift (a batch of actions), and -1 otherwise.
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
	// Target is the Bazel target of the action. It is set only if the farm's record of an invocation, or Bazel's action
	// graph, names the target.
	Target string `json:"target,omitempty"`
	// Why explains the finding in a sentence. It is set for a file that the check of Bazel's action graph found, or for a
	// test.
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
	CauseLog             = "log"              // the file is a declared log, but it is shipped or a step has read it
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
	// Cause is one of the Cause constants, and says why the result is not confirmed. Why gives the same reason as a
	// sentence. If With is set, both describe that input.
	Cause string `json:"cause,omitempty"`
	Why   string `json:"why,omitempty"`
	// Differing and Matching split the action's outputs by whether its runs differed in them. They are set only for a result
	// that does not reproduce, and only if the first runs of all its workers could be compared.
	Differing []string `json:"differing,omitempty"`
	Matching  []string `json:"matching,omitempty"`
}

// Failed reports whether any result was refuted. If strict is true, it also reports true if any result is not
// confirmed, if an input is not explained, or if the user has not named the farm.
func (c *Confirmed) Failed(strict bool) bool {
	short := c.Unnamed || len(c.NotRebuilt)+len(c.NotReproducible)+len(c.Uploads)+len(c.Unexplained) > 0
	return len(c.Fallen) > 0 || strict && short
}

// Verdict returns the result of the check, which is "verified" exactly if c.Holds(strict).
func (c *Confirmed) Verdict(strict bool) dossier.Verdict {
	switch {
	case c.Failed(false):
		return requirement.Failed
	case !c.Holds(strict):
		return requirement.Unconfirmed
	}
	return requirement.Verified
}

// Holds reports whether the check passes: no result has failed, and everything that was requested could be checked. If
// strict is true, a pass also means that other machines have confirmed each result. Holds ignores Keyless, which
// concerns another account.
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
	c.Unnamed = c.Unnamed || o.Unnamed
	c.Trial = c.Trial || o.Trial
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
	c.Logs = union(c.Logs, o.Logs)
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

// union returns the strings of both lists, sorted and without duplicates.
func union(a, b []string) []string {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(a, b))))
}
