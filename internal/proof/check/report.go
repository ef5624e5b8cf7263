package check

import (
	"cmp"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"gavel/internal/assurance"
	"gavel/internal/proof/checkfailure"
	"gavel/internal/proof/headline"
	"gavel/internal/proof/lineage"
	"gavel/internal/proof/requirement"
	"gavel/internal/proof/stepdemands"
	"gavel/raftfsm/build"
	"gavel/verify/dossier"
	"gavel/verify/policy"
)

// Report is the result of checking a proof. If the evidence itself is bad, most fields except Failures are empty.
type Report struct {
	SHA256 string `json:"sha256"` // the file's digest; empty for a release's folder
	// Commit is the commit that the proof names. Compared is true if the inputs were compared with a checkout.
	Commit   string `json:"commit,omitempty"`
	Compared bool   `json:"compared"`
	Job      *Job   `json:"job,omitempty"`
	// MadeBy is set if the commit has a job for the file. Each step was then compared with its job.
	MadeBy *MadeBy `json:"made_by,omitempty"`
	// Release is set if the file was checked as the release of a tag.
	Release *Release `json:"release,omitempty"`
	// LeftOut lists the commit's files that were not an input of any step. It is empty unless Compared is true.
	LeftOut []string `json:"left_out,omitempty"`
	// Git lists the inputs that belong to gavel's minimal .git and match the clone. GitLacks lists the clone's tags that this .git lacks.
	Git      []Leaf   `json:"git,omitempty"`
	GitLacks []string `json:"git_lacks,omitempty"`
	// Pinned lists the inputs that are accepted only because the policy pins them.
	Pinned []Leaf `json:"pinned,omitempty"`

	// Sources lists the inputs that match the commit's files. If Compared is false, it lists the inputs that may be sources.
	// Rewritten counts the sources that have CRLF in place of LF, or that come from Git LFS.
	Sources   []Leaf               `json:"sources"`
	Rewritten int                  `json:"rewritten,omitempty"`
	Packages  []dossier.Dependency `json:"packages"`
	Images    []string             `json:"images"`    // config digests
	OwnTools  bool                 `json:"own_tools"` // a step had no image, and used the workers' own tools
	// ToolInputs lists the inputs that the build tool wrote itself or fetched from its repositories. No step or commit explains them.
	ToolInputs  []Leaf `json:"tool_inputs"`
	Empty       []Leaf `json:"empty"`
	Unexplained []Leaf `json:"unexplained"` // inputs with no accepted origin; failures, unless the options allow them

	// Steps are the steps that the file depends on. Each step comes after the steps that made its inputs.
	Steps   []Step `json:"steps"`
	Weakest *Step  `json:"weakest,omitempty"`
	// Count is the number of machines and operators that vouch for the least verified step. It is nil if there are no
	// steps.
	Count *assurance.Count `json:"count,omitempty"`
	// Lacks says why the file does not pass a strict check, such as a step that was not reproduced or an unexplained input.
	Lacks string `json:"lacks,omitempty"`
	Log   *Log   `json:"log,omitempty"`
	Farm  *Farm  `json:"farm,omitempty"`
	// Revoked has a sentence for each worker that got a step's result, and whose key was revoked later.
	Revoked []string `json:"revoked,omitempty"`

	Violations []Violation `json:"violations,omitempty"`
	// Failures lists every problem found, and then what the evidence lacks. If there is any, the file is not verified.
	Failures  []string `json:"failures"`
	NotProven []string `json:"not_proven"`

	// InRelease is true if the file or its proof belongs to a release, but was not checked against that release's commit.
	InRelease bool `json:"-"`

	checkfailure.Kinds `json:"-"`

	bar            requirement.Bar
	trialAllowed   bool          // the reader accepts a trial farm of somebody else
	failedCommands int           // how many of the failures say only that a command failed
	doubts         []doubt       // Lacks is the first of them
	last           *Step         // the step that made the file
	farm           *dossier.Farm // knows the revoked keys
	otherHistory   bool          // the build's .git has different commits than the .git recomputed from the clone
}

// MadeBy names the job of the commit that makes a file.
type MadeBy struct {
	Job    string `json:"job"`
	File   string `json:"file"`   // the path of the file of jobs
	Output string `json:"output"` // the file's path in the commit
	// UnpinnedImages lists the images that a step ran in, and that the commit names without their digests.
	UnpinnedImages []string `json:"unpinned_images,omitempty"`
	// RequestersPackages says that only the evidence vouches for a step's packages, and for its package manager's settings.
	RequestersPackages bool `json:"requesters_packages,omitempty"`

	renamed bool // the reader's path does not tell Output
}

// doubt is a reason why a strict check refuses genuine evidence.
type doubt struct {
	brief    headline.Shortfall
	sentence string
}

// Leaf is an input that no step made. For a symbolic link, SHA256 is the digest of the target path.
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
	Directory    string   `json:"directory,omitempty"` // the command's working directory
	Outputs      []string `json:"outputs"`             // the output paths that the action declares
	// Withheld is the SHA-256 of a command that the requester withholds. Arguments and Environment are then empty.
	Withheld string `json:"withheld,omitempty"`
	// Account names the account that ordered the step and so chose its command. Only the farm vouches for that name. AccountID
	// is derived from the account's key.
	Account       string `json:"account"`
	AccountID     string `json:"account_id"`
	Worker        string `json:"worker"`
	Confirmations int    `json:"confirmations"`
	// Count is the number of machines and operators that vouch for the step's result.
	Count assurance.Count `json:"count"`
	// Machines is the number of machines that got the result. Machines on the same host count once, as in a policy.
	// Dissenters names the workers that got a different result.
	Machines   int      `json:"machines"`
	Dissenters []string `json:"dissenters,omitempty"`
	// NoInputs says that the step had no input files, so its outputs came only from its command and its image.
	NoInputs bool `json:"no_inputs,omitempty"`

	name string
}

// Log describes what the transparency log shows about the proof's builds.
type Log struct {
	Builds    int `json:"builds"`
	Cosigners int `json:"cosigners"` // the lowest number of coordinators that signed any build's checkpoint
	Witnesses int `json:"witnesses"`
	// StatusAt is the date of the status list. The check cannot see withdrawals after that date.
	StatusAt time.Time `json:"status_at,omitzero"`
}

// Farm is the farm that vouches for the proof.
type Farm struct {
	Name      string `json:"name"`
	Cluster   string `json:"cluster"`
	Named     bool   `json:"named"` // the user named the farm; otherwise only the proof names it
	Simulated bool   `json:"simulated"`
	// Recovery is the id of the farm's newest disaster recovery, which the user has accepted. The farm may have lost the
	// records made after KeptUntil.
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

// Verdict returns the result of the check.
func (r *Report) Verdict() requirement.Verdict { return checkfailure.VerdictOf(r, r.Failures) }

// Verified reports whether there are no failures, so that the file meets the reader's bar.
func (r *Report) Verified() bool { return len(r.Failures) == 0 }

// Genuine reports whether nothing is wrong with the evidence, although it may be too little.
func (r *Report) Genuine() bool { return r.Verdict() != requirement.Failed }

// Grave returns the failures that no lower bar excuses.
func (r *Report) Grave() []string { return checkfailure.Grave(r, r.Failures) }

// OfFailedBuild reports whether the records agree, and the verdict is requirement.Failed only because a command failed.
func (r *Report) OfFailedBuild() bool {
	return r.failedCommands > 0 && r.failedCommands == len(r.Grave())
}

// MarshalJSON encodes the report's fields, and its Verdict.
func (r *Report) MarshalJSON() ([]byte, error) {
	type fields Report
	return json.Marshal(struct {
		Verdict requirement.Verdict `json:"verdict"`
		*fields
	}{r.Verdict(), (*fields)(r)})
}

// Fail adds a failure that no lower bar excuses.
func (r *Report) Fail(format string, args ...any) {
	r.Failures = checkfailure.Add(r, r.Failures, fmt.Sprintf(format, args...))
}

func (r *Report) fallShort(brief headline.Shortfall, sentence string) {
	r.Failures = checkfailure.AddShortfall(r, r.Failures, brief, sentence)
}

// addDoubt records a reason why a strict check refuses the file, in a brief form and as a sentence.
func (r *Report) addDoubt(brief headline.Shortfall, sentence string) {
	r.Lacks = cmp.Or(r.Lacks, sentence)
	r.doubts = append(r.doubts, doubt{brief, sentence})
}

// firstDoubt returns the brief form of r.Lacks.
func (r *Report) firstDoubt() headline.Shortfall {
	if len(r.doubts) == 0 {
		return 0
	}
	return r.doubts[0].brief
}

func (s *step) id() string { return s.idOf(len(s.Build)) }

func (s *step) idOf(bytes int) string {
	id := hex.EncodeToString(s.Build[:bytes])
	if s.Row == lineage.Alone {
		return id
	}
	return fmt.Sprintf("%s/%d", id, s.Row)
}

// name returns a short id and the step's largest output, so that the reader can recognise the step.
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

// withheld returns the digest of the step's command if the proof has only that, and otherwise "".
func (s *step) withheld() string {
	if !s.recipe.LacksCommand() {
		return ""
	}
	return hex.EncodeToString(s.recipe.Command.SHA256[:])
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
			ID: s.id(), ActionSHA256: hex.EncodeToString(s.action.Digest[:]), Arguments: append([]string{}, s.recipe.Argv...), Outputs: s.recipe.Outputs, Withheld: s.withheld(),
			Worker: s.worker, Confirmations: s.assurance.Confirmations, NoInputs: !s.needs[0].hasFiles, name: s.name(),
			Count: s.assurance.Count, Machines: s.evidence.Machines(), Dissenters: s.dissenters,
			Environment: environment, Directory: s.recipe.WorkDir, Account: s.account.Name, AccountID: hex.EncodeToString(s.account.ID[:]),
		})
		r.Count = assurance.Weakest(r.Count, new(s.assurance.Count))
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
	refusal := func(s Step) error { return stepdemands.Demands{Bar: r.bar}.Step(s.Assurance, nil).Unconfirmed }
	if at := slices.IndexFunc(r.Steps, func(s Step) bool { return refusal(s) != nil }); at >= 0 {
		s := r.Steps[at]
		r.addDoubt(headline.Of(refusal(s)), fmt.Sprintf("step %s: %v. To build such steps again, run %s", s.name, refusal(s), r.bar.ConfirmCommand()))
	}
}

// strength ranks a result by the machines that vouch for it. It returns 0 for a result that a strict check refuses.
func strength(a assurance.Assurance) int {
	if unconfirmed(a) != nil {
		return 0
	}
	return 1 + a.Count.Machines
}

// unconfirmed says why a strict check refuses a result, or is nil.
func unconfirmed(a assurance.Assurance) error { return stepdemands.Demands{}.Step(a, nil).Unconfirmed }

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

// listNotProven adds to Report.NotProven the facts that the proof does not show.
func (q *inquiry) listNotProven() {
	r := q.report
	say := func(applies bool, sentence string) {
		if applies {
			r.NotProven = append(r.NotProven, sentence)
		}
	}
	say(r.byRecipe(), "that your clone and its tag really come from the project: clone from an address that you trust")
	say(q.answered, "that the workflow is trustworthy: its CI job chose the commands, and wrote or fetched the build tool's inputs")
	say(r.Release == nil && r.MadeBy == nil, "that the commands and their variables are the project's: "+r.accounts()+" chose them, and a command can itself write any bytes to the output")
	say(slices.ContainsFunc(r.Steps, func(s Step) bool { return s.Withheld != "" }), "which command a withheld step ran: the proof has only its digest")
	say(len(r.LeftOut) > 0, "that the build needed none of the commit's files that were left out")
	say(len(r.Git) > 0, "that your clone's tags really come from the project: a build can take its version from them")
	say(len(r.GitLacks) > 0, "that git describe gave the same version in the build as in your clone: the build's .git lacks your clone's tags "+joinFirstFew(r.GitLacks, ", "))
	say(r.otherHistory, "that git describe counted the same commits in the build as in your clone: the build's .git and your clone have different parts of the history")
	say(len(r.Pinned) > 0, "the contents of the inputs that your policy pins")
	say(!r.Compared && len(r.Sources) > 0, "where the sources came from: give a clone with --source")
	say(len(r.ToolInputs) > 0, "the contents of the inputs whose paths say that the build tool wrote or fetched them: a policy can pin them by digest")
	say(len(r.Packages) > 0 && !r.byRecipe(), "that each package file is genuine: the packages were taken from the evidence, and not compared with a lock file")
	say(r.OwnTools, "which tools built the file: a step had no image and used the workers' own tools, which no digest covers")
	say(!r.Farm.Named, "that the genesis belongs to the farm you mean: compare its cluster id with the id that you know for that farm")
	say(true, "that no step was withdrawn and no key revoked after the date of the status list: give a recent one with --status")
	say(r.Farm.Recovery != "", "that the farm lost no record, such as a result's withdrawal, when it was recovered: "+r.whoAccepts()+" recovery "+r.Farm.Recovery)
	say(r.byRecipe(), "that the farm is honest: to check without the farm, run gavel rebuild, which builds the release on your machine")
	say(r.byRecipe(), "that the commit, its packages and its image are harmless: review them")
	say(!r.byRecipe(), "that the parties are independent of each other: only the farm says who owns the workers")
	say(!r.byRecipe(), "that the file is harmless: a build that others reproduced can still contain harmful code")
	if r.byRecipe() && len(q.Trust.Witnesses) == 0 && q.Trust.AsOf.IsZero() {
		return // without witnesses or a date, the builds' own NotProven lines would add nothing
	}
	said := map[string]bool{}
	for _, s := range r.Steps {
		for _, sentence := range q.builds[s.Build].Report.NotProven {
			if !said[sentence] {
				said[sentence], r.NotProven = true, append(r.NotProven, fmt.Sprintf("for build %.12s and similar builds: %s", s.ID, sentence))
			}
		}
	}
}
