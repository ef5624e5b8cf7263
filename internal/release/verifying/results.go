package verifying

import (
	"fmt"
	"time"

	"gavel/internal/project/jobfile"
	"gavel/internal/proof/check"
	"gavel/internal/proof/lineage"
	"gavel/internal/release/recipe"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// ResultOf returns a job's result in a proof that has passed Check.
func ResultOf(p *lineage.Proof, j *jobfile.Job) *build.Manifest {
	m := new(build.Manifest)
	_ = wire.Decode(buildOf(p, j).Manifest, m) // cannot fail, because Check has already decoded the manifest
	return m
}

// BuiltAt returns the approximate time of a job's build, according to the farm. The proof must have passed Check.
func BuiltAt(p *lineage.Proof, j *jobfile.Job) time.Time {
	return time.UnixMilli(transcriptOf(p, j).WallMillis)
}

// ProfileOf returns the sandbox profile under which a job was built. The proof must have passed Check.
func ProfileOf(p *lineage.Proof, j *jobfile.Job) build.Profile {
	return transcriptOf(p, j).Build.Profile
}

func transcriptOf(p *lineage.Proof, j *jobfile.Job) *build.Transcript {
	t := new(build.Transcript)
	_ = wire.Decode(buildOf(p, j).Transcript, t) // cannot fail, because Check has already decoded the transcript
	return t
}

// Differing names the outputs in which two proofs of a release differ. Both proofs must have passed Check.
func Differing(c *recipe.Commit, first, second *lineage.Proof) (all []string) {
	for _, j := range c.All {
		all = append(all, DifferingJob(first, j, ResultOf(second, j))...)
	}
	return all
}

// DifferingJob lists the differences between the result `got` and job j's result in the proof. The proof must have passed Check.
func DifferingJob(p *lineage.Proof, j *jobfile.Job, got *build.Manifest) []string {
	if got.Status != build.StatusExited || got.ExitCode != 0 {
		return []string{fmt.Sprintf("job %s failed: %v %d", j.Name, got.Status, got.ExitCode+got.Signal)}
	}
	all := check.DifferingOutputs(j.Dir, got, ResultOf(p, j))
	for i, difference := range all {
		all[i] = "job " + j.Name + ": " + difference
	}
	return all
}
