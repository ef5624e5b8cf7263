package check

import (
	"cmp"
	"encoding/hex"
	"fmt"
	"slices"
	"time"

	"gavel/internal/assurance"
	"gavel/internal/proof/lineage"
	"gavel/raftfsm/build"
	"gavel/verify/dossier"
	"gavel/verify/evidence"
	"gavel/verify/policy"
)

// Report is the result of checking a proof. If the evidence itself is bad, it has little besides its failures.
type Report struct {
	SHA256 string `json:"sha256"` // of the file; empty for a release's folder
	// Commit is the proof's. Compared says that the leaves were compared with a checkout.
	Commit   string `json:"commit,omitempty"`
	Compared bool   `json:"compared"`
	Job      *Job   `json:"job,omitempty"`
	// Release is set if the file was checked as the release of a tag.
	Release *Release `json:"release,omitempty"`
	// LeftOut are the files of the commit that no step had. It is empty unless Compared.
	LeftOut []string `json:"left_out,omitempty"`
	// Git are the files of gavel's small .git. The clone gives the same. GitLacks are the clone's tags that it lacks.
	Git      []Leaf   `json:"git,omitempty"`
	GitLacks []string `json:"git_lacks,omitempty"`
	// Pinned are inputs that only the policy explains.
	Pinned []Leaf `json:"pinned,omitempty"`

	// Sources are files of the commit if Compared, and otherwise the leaves that may be. Rewritten is how many of
	// them have CRLF for LF, or are named by a pointer of Git LFS.
	Sources   []Leaf               `json:"sources"`
	Rewritten int                  `json:"rewritten,omitempty"`
	Packages  []dossier.Dependency `json:"packages"`
	Images    []string             `json:"images"`    // config digests
	OwnTools  bool                 `json:"own_tools"` // a step had no image
	// ToolInputs were written by the build tool or brought from its repositories. Nothing explains them.
	ToolInputs  []Leaf `json:"tool_inputs"`
	Empty       []Leaf `json:"empty"`
	Unexplained []Leaf `json:"unexplained"` // each is among the failures; those in .git share one

	// Steps are those that the file depends on, each after the steps that made its inputs.
	Steps   []Step `json:"steps"`
	Weakest *Step  `json:"weakest,omitempty"`
	// Lacks says why the file does not pass --strict. It is empty if all steps were built again, and no input is in doubt.
	Lacks string `json:"lacks,omitempty"`
	Log   *Log   `json:"log,omitempty"`
	Farm  *Farm  `json:"farm,omitempty"`
	// Revoked has a sentence for each worker that got a step's result, and whose key was revoked later.
	Revoked []string `json:"revoked,omitempty"`

	Violations []Violation `json:"violations,omitempty"`
	// Failures lists all that is wrong. If there is any, the file is not verified.
	Failures  []string `json:"failures"`
	NotProven []string `json:"not_proven"`

	// InRelease says that the file or its proof belongs to a release, and was not checked against that release's commit.
	InRelease bool `json:"-"`

	failedCommands int                      // how many of the failures say only that a command failed
	doubt          string                   // Lacks in a few words
	alsoLacks      []string                 // further reasons
	last           *Step                    // that made the file
	revokedKeys    map[string]*evidence.Key // see revocations
	otherHistory   bool                     // a small .git has other commits than the clone would give it
}

// Leaf is an input that no step made. The digest of a symbolic link is that of its target's text.
type Leaf struct {
	Path   string `json:"path"`
	SHA256 string `json:"sha256"`
}

// Step is an action that ran.
type Step struct {
	lineage.Step `json:"-"`
	Action       lineage.Sum         `json:"-"`
	Assurance    assurance.Assurance `json:"-"`
	Result       *build.Manifest     `json:"-"`
	Recipe       *lineage.Recipe     `json:"-"`

	ID           string   `json:"id"` // BUILD or BUILD/ROW
	ActionSHA256 string   `json:"action"`
	Arguments    []string `json:"arguments"`
	Environment  []string `json:"environment"`         // NAME=VALUE
	Directory    string   `json:"directory,omitempty"` // in which the command ran
	Outputs      []string `json:"outputs"`             // as declared
	// Account ordered the step, and so chose its command. Its name is the farm's word; AccountID follows from its key.
	Account       string `json:"account"`
	AccountID     string `json:"account_id"`
	Worker        string `json:"worker"`
	Confirmations int    `json:"confirmations"`
	// Machines is how many independent machines got the result, as a policy counts them. Dissenters got another one.
	Machines   int      `json:"machines"`
	Dissenters []string `json:"dissenters,omitempty"`
	// NoInputs says that all it wrote came from its command and its image.
	NoInputs bool `json:"no_inputs,omitempty"`

	name string
}

// Log says where the builds' summaries are.
type Log struct {
	Builds    int `json:"builds"`
	Cosigners int `json:"cosigners"` // the fewest that signed a build's checkpoint
	Witnesses int `json:"witnesses"`
	// StatusAt is the date of the status list. Later withdrawals are not known.
	StatusAt time.Time `json:"status_at,omitzero"`
}

// Farm is the farm whose word the proof is.
type Farm struct {
	Name      string `json:"name"`
	Cluster   string `json:"cluster"`
	Named     bool   `json:"named"` // by the reader; otherwise only the proof says which farm it is
	Simulated bool   `json:"simulated"`
	// Recovery is the id of the newest recovery, which the reader accepts. What the farm did after KeptUntil may be lost.
	Recovery  string    `json:"recovery,omitempty"`
	KeptUntil time.Time `json:"kept_until,omitzero"`
}

// Violation is a rule of the policy that a step breaks.
type Violation struct {
	policy.Violation
	Step string `json:"step"`
}

func newReport(file lineage.Sum) *Report {
	return &Report{
		SHA256: hex.EncodeToString(file[:]), Sources: []Leaf{}, Packages: []dossier.Dependency{}, Images: []string{}, ToolInputs: []Leaf{},
		Empty: []Leaf{}, Unexplained: []Leaf{}, Steps: []Step{}, Failures: []string{}, NotProven: []string{},
	}
}

// Verified reports whether there are no failures. That is also true of a file with steps that nobody built again.
func (r *Report) Verified() bool { return len(r.Failures) == 0 }

// OfFailedBuild reports whether the record is genuine, and its only fault is that a command failed.
func (r *Report) OfFailedBuild() bool { return !r.Verified() && r.failedCommands == len(r.Failures) }

// Confirmed reports whether the file is verified, and other machines reproduced each of its steps.
func (r *Report) Confirmed() bool { return r.Verified() && r.Lacks == "" }

func (r *Report) fail(format string, args ...any) {
	r.Failures = append(r.Failures, fmt.Sprintf(format, args...))
}

// lack notes a reason for which --strict fails. The first decides the headline.
func (r *Report) lack(brief, sentence string) {
	if r.Lacks == "" {
		r.doubt, r.Lacks = brief, sentence
	} else {
		r.alsoLacks = append(r.alsoLacks, sentence)
	}
}

// id is BUILD or BUILD/ROW.
func (s *step) id() string { return s.idOf(len(s.Build)) }

func (s *step) idOf(bytes int) string {
	id := hex.EncodeToString(s.Build[:bytes])
	if s.Row == lineage.Alone {
		return id
	}
	return fmt.Sprintf("%s/%d", id, s.Row)
}

// name is a short id, and an output by which the reader knows the step.
func (s *step) name() string {
	if s.result == nil || len(s.result.Outputs) == 0 {
		return s.idOf(6)
	}
	if s.called == "" {
		largest := slices.MaxFunc(s.result.Outputs, func(a, b build.Output) int { return cmp.Compare(a.Size, b.Size) })
		s.called = s.idOf(6) + " (" + shown(largest.Path) + ")"
	}
	return s.called
}

func (r *Report) describeSteps(steps []*step, last *step) {
	images, packages := map[string]bool{}, map[dossier.Dependency]bool{}
	for _, s := range steps {
		environment := make([]string, len(s.recipe.Env))
		for i, v := range s.recipe.Env {
			environment[i] = v.Name + "=" + v.Value
		}
		r.Steps = append(r.Steps, Step{
			Step: s.Step, Action: s.action.Digest, Assurance: s.assurance, Result: s.result, Recipe: s.recipe,
			ID: s.id(), ActionSHA256: hex.EncodeToString(s.action.Digest[:]), Arguments: s.recipe.Argv, Outputs: s.recipe.Outputs,
			Worker: s.worker, Confirmations: s.assurance.Confirmations, NoInputs: !s.needs[0].hasFiles, name: s.name(),
			Machines: s.evidence.Machines(), Dissenters: s.dissenters,
			Environment: environment, Directory: s.recipe.WorkDir, Account: s.account.Name, AccountID: hex.EncodeToString(s.account.ID[:]),
		})
		if image := s.assurance.Image; image == "" {
			r.OwnTools = true
		} else if !images[image] {
			images[image], r.Images = true, append(r.Images, image)
		}
		for _, p := range s.recipe.Packages {
			if d := (dossier.Dependency{URL: p.URL, SHA256: hex.EncodeToString(p.Digest.SHA256[:])}); !packages[d] {
				packages[d], r.Packages = true, append(r.Packages, d)
			}
		}
	}
	weakest := slices.MinFunc(r.Steps, func(a, b Step) int { return cmp.Compare(strength(a.Assurance), strength(b.Assurance)) })
	r.Weakest, r.last = &weakest, &r.Steps[slices.Index(steps, last)]
	if err := weakest.Assurance.Meets(assurance.Strict()); err != nil {
		r.lack(weakest.checked(), fmt.Sprintf("step %s: %v. gavel confirm FILE has such steps built again", weakest.name, err))
	}
}

// strength orders results. Those that --strict refuses come first.
func strength(a assurance.Assurance) int {
	if a.Meets(assurance.Strict()) != nil {
		return 0
	}
	return a.Confirmations
}

func (q *inquiry) describeLog() {
	log := &Log{StatusAt: q.farm.SignedAt}
	for _, b := range q.builds {
		if b == nil {
			continue
		}
		cosigners, witnesses := len(b.Report.Log.Cosigners), len(b.Report.Log.Witnesses)
		if log.Builds++; log.Builds == 1 {
			log.Cosigners, log.Witnesses = cosigners, witnesses
		}
		log.Cosigners, log.Witnesses = min(log.Cosigners, cosigners), min(log.Witnesses, witnesses)
	}
	q.report.Log = log
	if f, r := q.report.Farm, q.farm.Recovery; r != nil {
		id := r.ID(q.Trust.Genesis.Digest())
		f.Recovery, f.KeptUntil = hex.EncodeToString(id[:]), time.Unix(r.Recovery.KeptMillis/1000, 0).UTC()
	}
}

// remark lists what the proof does not show.
func (q *inquiry) remark() {
	r := q.report
	say := func(applies bool, sentence string) {
		if applies {
			r.NotProven = append(r.NotProven, sentence)
		}
	}
	say(r.byRecipe(), "that your clone and its tag are the project's: clone from an address that you trust")
	say(q.answered, "that the workflow is sound: its job chose the commands, and wrote or fetched the build tool's inputs")
	say(r.Release == nil, "that the commands and their variables are the project's: "+r.accounts()+" chose them, and a command can hold any bytes")
	say(len(r.LeftOut) > 0, "that the files of the commit which no step had do not belong in the file")
	say(len(r.Git) > 0, "that your clone's tags are the project's: a build can take its version from them")
	say(len(r.GitLacks) > 0, "that git describe gave the build what it gives you: the build's .git lacks your clone's tags "+few(r.GitLacks, ", "))
	say(r.otherHistory, "that git describe counted the commits that it counts for you: the build's .git has another part of the history")
	say(len(r.Pinned) > 0, "what the inputs hold that your policy pins")
	say(!r.Compared && len(r.Sources) > 0, "where the sources came from: give a clone with --source")
	say(len(r.ToolInputs) > 0, "what the build tool's own inputs hold: a policy can pin them by digest")
	say(len(r.Packages) > 0 && !r.byRecipe(), "that each package's file is that package: the requester says so, by its lock file")
	say(r.OwnTools, "which tools built it: a step had no image and used the workers' own tools, which no digest covers")
	say(!r.Farm.Named, "that the genesis belongs to the farm you mean: compare its cluster with the id that you know")
	say(true, "that no step was withdrawn and no key revoked after the date of the status list: give a recent one with --status")
	say(r.Farm.Recovery != "", "that the farm lost nothing, such as a withdrawal: "+r.accepts()+" recovery "+r.Farm.Recovery)
	say(r.byRecipe(), "that the farm is honest: gavel rebuild builds the release on your machine")
	say(r.byRecipe(), "that the commit, its packages and its image are harmless: review them")
	say(!r.byRecipe(), "that the parties are independent of each other: only the farm says whom they belong to")
	say(!r.byRecipe(), "that the file is harmless: a build that others reproduced can still contain harmful code")
	if r.byRecipe() && len(q.Trust.Witnesses) == 0 && q.Trust.AsOf.IsZero() {
		return // the recipe and the lines above answer the builds' own caveats, except those on witnesses and dates
	}
	said := map[string]bool{}
	for _, s := range r.Steps {
		for _, sentence := range q.builds[s.Build].Report.NotProven {
			if !said[sentence] {
				said[sentence], r.NotProven = true, append(r.NotProven, fmt.Sprintf("of build %.12s and any like it: %s", s.ID, sentence))
			}
		}
	}
}
