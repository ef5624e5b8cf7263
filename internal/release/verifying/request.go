package verifying

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"gavel/internal/base/gitcheckout"
	"gavel/internal/farmdir"
	"gavel/internal/proof/check"
	"gavel/internal/proof/checkfailure"
	"gavel/internal/proof/lineage"
	"gavel/internal/release/comparefolder"
	"gavel/internal/release/recipe"
	"gavel/raftfsm/build"
	"gavel/verify/dossier"
	"gavel/verify/policy"
)

// Request holds the command-line options of a check.
type Request struct {
	dossier.Request
	Tag, Source string
	ByName      bool     // a single file must have its released name
	Proofs      []string // if empty, the proof in the file's folder is used
	// By default the check asks the log that the commit names for the farm's status list, and goes on without an answer.
	// Online requires a recent list of each farm, and Offline asks no log. Logs are URLs from which lists are fetched first.
	Online, Offline bool
	Logs            []string
}

// ErrNoProof says that a file or a folder came without the proof of a release.
var ErrNoProof = errors.New("no file " + ProofName)

// NoCloneError says that a release was not checked, because the directory for its clone is no git repository.
type NoCloneError struct {
	Source     string // as in Request
	Tag, Proof string // of the release; Proof is a path
}

func (e *NoCloneError) Error() string {
	return fmt.Sprintf("the check of a release needs a clone of its project, to compare the files with the tag %.200q. %s is not in a git repository",
		e.Tag, cmp.Or(e.Source, "The working directory"))
}

// isNoClone reports whether a directory is neither in a work tree nor a bare clone. It is false if git cannot be run.
func isNoClone(ctx context.Context, dir string) bool {
	if gitcheckout.InWorkTree(dir) {
		return false
	}
	_, refused := errors.AsType[*exec.ExitError](gitcheckout.Git(ctx, dir, "rev-parse", "--git-dir").Run())
	return !IsFolder(dir) || refused && ctx.Err() == nil
}

// Checked is a release whose proofs were checked.
type Checked struct {
	Report *check.Report
	Commit *recipe.Commit // nil if the user gave no tag and the first proof is too damaged to name one
	Proof  *lineage.Proof // the first proof; nil if it is damaged
	Folder string         // the folder that was checked, or else the folder of the first proof

	first proofFile
	lists *statusLists
}

// proofFile is a function that returns the proof in one file. It reads that file only at its first call, because a
// proof may be large or come from a pipe.
type proofFile func() (*lineage.Proof, error)

func proofAt(path string) proofFile {
	return sync.OnceValues(func() (*lineage.Proof, error) { return readProof(path) })
}

// ByWorkflow reports whether the user's policy trusts a CI workflow (release_workflow) instead of a recipe. It does not read
// r.File, because that may be a pipe, which can be read only once.
func (r *Request) ByWorkflow() (bool, error) {
	asked := r.Request
	asked.File = os.DevNull
	d, err := asked.Demands()
	return err == nil && d.Policy != nil && d.Policy.Workflow != nil, err
}

// Close removes the temporary copies of the commit's files.
func (c *Checked) Close() {
	if c.Commit != nil {
		c.Commit.Close()
	}
}

// IsFolder reports whether a path leads to a directory.
func IsFolder(name string) bool {
	info, err := os.Stat(name)
	return err == nil && info.IsDir()
}

// Check verifies r.File, which is a released file or the release's whole folder. If r.Tag is empty, the proof's tag is used.
// The caller must close the result. If the commit has no recipe, the error wraps recipe.ErrNoRelease, and the file is not
// verified.
func (r *Request) Check(ctx context.Context) (*Checked, error) {
	whole := IsFolder(r.File)
	out, err := r.check(ctx, whole)
	if err == nil && whole {
		out.Report.SHA256 = "" // a folder has no digest
	}
	return out, err
}

func (r *Request) check(ctx context.Context, whole bool) (_ *Checked, err error) {
	asked := r.Request
	if whole {
		asked.File = os.DevNull
	}
	d, err := asked.Demands()
	if err != nil {
		return nil, err
	}
	name, err := filepath.Abs(r.File)
	if err != nil {
		return nil, err
	}
	proofs, err := r.proofs(d.Policy)
	if err != nil {
		return nil, cmp.Or(r.lacksRecipe(ctx), err)
	}
	out, w := &Checked{Folder: filepath.Dir(proofs[0]), first: proofAt(proofs[0])}, Wanted{Whole: whole, File: d.Artifact, Name: filepath.ToSlash(name), ByName: r.ByName}
	if whole {
		out.Folder = r.File
	}
	tag := r.Tag
	if tag == "" {
		if tag, err = tagOf(out.first); errors.Is(err, lineage.ErrProof) {
			out.Report = check.Failed(d.Artifact, fmt.Errorf("%s: %w", proofs[0], err))
			return out, nil
		} else if err != nil {
			return nil, err
		}
	}
	if out.Commit, err = openProject(ctx, cmp.Or(r.Source, "."), tag, out.first); errors.Is(err, recipe.ErrNoRelease) {
		return nil, adviseRecipe(err)
	} else if err != nil && isNoClone(ctx, cmp.Or(r.Source, ".")) {
		return nil, &NoCloneError{Source: r.Source, Tag: tag, Proof: proofs[0]}
	} else if err != nil {
		return nil, err
	}
	out.Commit.TakeInputs(out.Folder)
	if out.lists, err = r.statusLists(ctx, d.StatusLists); err == nil {
		if err = out.check(ctx, proofs, d, w); err != nil && !errors.Is(err, ErrOffline) && ctx.Err() == nil {
			err = out.blameInputs(ctx, w, err)
		}
	}
	if err != nil {
		out.Close()
		return nil, err
	}
	return out, nil
}

func adviseRecipe(none error) error {
	return fmt.Errorf("%w, so it has no recipe to compare with. To write a recipe, also for Bazel, run `gavel init --write`. If you trust the CI job that built the file, give a --policy with release_workflow", none)
}

// lacksRecipe returns an error if the user names a tag whose commit has no gavel.toml with a table [release]. That
// error is more helpful than "the proof is missing".
func (r *Request) lacksRecipe(ctx context.Context) error {
	c, err := recipe.Open(ctx, cmp.Or(r.Source, "."), r.Tag)
	if err == nil {
		c.Close()
	} else if r.Tag != "" && errors.Is(err, recipe.ErrNoRelease) {
		return adviseRecipe(err)
	}
	return nil
}

// proofs returns the paths of the proofs to check: r.Proofs, or else the release's own proof. If r.File is a folder and the
// policy lists several release_farms, the other farms' proofs in the folder are added.
func (r *Request) proofs(rules *policy.Policy) ([]string, error) {
	if len(r.Proofs) > 0 {
		return r.Proofs, nil
	} else if !IsFolder(r.File) {
		return proofAbove(r.File)
	}
	proofs := []string{filepath.Join(r.File, ProofName)}
	if info, err := os.Stat(proofs[0]); err != nil || !info.Mode().IsRegular() {
		return nil, fmt.Errorf("%s has %w, so it is not the folder of a release. Download all of the release's files into one directory", r.File, ErrNoProof)
	}
	entries, err := os.ReadDir(r.File)
	for _, e := range entries {
		if rules != nil && len(rules.ReleaseFarms) > 1 && e.Type().IsRegular() && comparefolder.IsFurtherProof(e.Name()) {
			proofs = append(proofs, filepath.Join(r.File, e.Name()))
		}
	}
	return proofs, err
}

func tagOf(proof proofFile) (string, error) {
	p, err := proof()
	if err != nil {
		return "", err
	} else if p.Release == nil || p.Release.Tag == "" {
		return "", fmt.Errorf("%w: the proof is for a single file, not for a release", lineage.ErrProof)
	}
	return p.Release.Tag, nil
}

func readProof(path string) (*lineage.Proof, error) {
	raw, err := farmdir.ReadFile(path, lineage.MaxProofBytes)
	if err != nil {
		return nil, fmt.Errorf("reading the proof: %w", err)
	}
	return lineage.Decode(raw)
}

// InFolder reports whether a file is inside the folder of a release.
func InFolder(file string) bool {
	proofs, err := proofAbove(file)
	if err != nil {
		return false
	}
	f, err := os.Open(proofs[0])
	if err != nil {
		return false
	}
	defer f.Close()
	start, _ := io.ReadAll(io.LimitReader(f, 64)) // the first bytes tell a release's proof from one that `gavel prove` wrote
	return lineage.IsRelease(start)
}

// proofAbove searches the file's directory and its parents for a release's proof.
func proofAbove(file string) ([]string, error) {
	at, err := filepath.Abs(file)
	for ; err == nil && at != filepath.Dir(at); at = filepath.Dir(at) {
		name := filepath.Join(filepath.Dir(at), ProofName)
		if info, err := os.Stat(name); err == nil && info.Mode().IsRegular() {
			return []string{name}, nil
		}
	}
	return nil, fmt.Errorf("there is %w beside %s or in a directory above it: name the proof with --proof", ErrNoProof, file)
}

// check checks every proof. Each must pass, and each farm that the policy names must have a proof.
func (out *Checked) check(ctx context.Context, proofs []string, d *dossier.Demands, w Wanted) error {
	w.Options = check.Options{Trust: d.Trust, Cluster: d.Cluster, Bar: d.Bar, Now: cmp.Or(d.Trust.AsOf, time.Now())}
	if w.Cluster == nil && d.Trust.Genesis != nil {
		w.Cluster = new(d.Trust.Genesis.Digest())
	}
	var farms []policy.ReleaseFarm
	if d.Policy != nil {
		w.Policy = new(*d.Policy)
		farms, w.Policy.ReleaseFarms = w.Policy.ReleaseFarms, nil
	}
	var passed []string
	var published *lineage.Proof // the proof that came with the folder
	for i, path := range proofs {
		proof := out.first
		if i > 0 {
			proof = proofAt(path)
		}
		p, report, err := out.checkOne(ctx, path, proof, w, farms)
		if err == nil {
			err = out.lists.checkAge(report, cmp.Or(out.Report, report), out.Commit, w.Now)
		}
		if err != nil {
			return err
		}
		if report.Genuine() && !slices.Contains(passed, report.Farm.Cluster) {
			passed = append(passed, report.Farm.Cluster)
		}
		if i == 0 || filepath.Base(path) == ProofName {
			published = p
		}
		if i == 0 {
			out.Proof, out.Report = p, report
			continue
		}
		if report.Genuine() && out.Report.Genuine() {
			out.join(p, report, w.Whole)
		}
		out.Report.Failures = checkfailure.Merge(out.Report, out.Report.Failures, report, report.Failures, path+": ")
		out.Report.Violations = append(out.Report.Violations, report.Violations...)
	}
	if !out.Report.Genuine() {
		return nil
	}
	out.Report.Release.Farms = passed
	defer out.lists.refuseUnused(out.Report) // deferred, so that a missing proof, the likely cause of an unused status list, is reported first
	for _, f := range farms {
		if !slices.Contains(passed, fmt.Sprintf("%x", f.Cluster)) {
			v := policy.Violation{Rule: "release_farms", Why: fmt.Sprintf("no proof of the farm %x was given: add it with another --proof", f.Cluster)}
			out.Report.Violations = append(out.Report.Violations, check.Violation{Violation: v})
			out.Report.Fail("the release breaks the policy's %s", v)
		}
	}
	if w.Whole {
		return out.checkFolder(ctx, proofs, published)
	}
	return nil
}

// join merges another farm's verified report into the first report. For a whole folder, both farms' results must be equal.
func (out *Checked) join(p *lineage.Proof, report *check.Report, whole bool) {
	for _, j := range out.Commit.Jobs {
		if differences := DifferingJob(out.Proof, j, ResultOf(p, j)); whole && len(differences) > 0 {
			report.Fail("this proof's farm and the first farm got different results: %s", strings.Join(differences, "; "))
		}
	}
	about := out.Report.Release
	out.Report.Revoked, about.Dissent = append(out.Report.Revoked, report.Revoked...), append(about.Dissent, report.Release.Dissent...)
	for _, note := range report.Release.Notes {
		if !slices.Contains(about.Notes, note) {
			about.Notes = append(about.Notes, note)
		}
	}
}

func (out *Checked) checkOne(ctx context.Context, path string, proof proofFile, w Wanted, farms []policy.ReleaseFarm) (*lineage.Proof, *check.Report, error) {
	p, err := proof()
	if errors.Is(err, lineage.ErrProof) {
		return nil, check.Failed(w.File, fmt.Errorf("%s: %w", filepath.Base(path), err)), nil
	} else if err != nil {
		return nil, nil, err
	}
	if len(farms) > 0 {
		var says build.ID // the farm that the proof claims; unverified here, it only selects an entry of `farms`, and Check verifies it below
		if g, err := dossier.ReadGenesis(p.Genesis); err == nil {
			says = g.Digest()
		}
		at := slices.IndexFunc(farms, func(f policy.ReleaseFarm) bool { return f.Cluster == says })
		if at < 0 {
			return p, check.Failed(w.File, fmt.Errorf("the proof comes from the farm %x, which the policy's release_farms does not name", says)), nil
		}
		w.Cluster, w.Account = cmp.Or(w.Cluster, &says), farms[at].Account
	}
	if w.StatusLists, err = out.lists.listsOf(ctx, out.Commit, *cmp.Or(w.Cluster, &out.Commit.Farm)); err != nil {
		return nil, nil, err
	}
	report, err := Check(ctx, out.Commit, p, w)
	return p, report, err
}
