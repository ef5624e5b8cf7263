package worker

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"gavel/api/action"
	"gavel/internal/protocol/sideoutputs"
	"gavel/raftfsm/build"
)

// Spool returns the directory for those outputs of the job that workers do not compare, such as printed text and
// reports.
func (j *Job) Spool() sideoutputs.Spool { return spoolIn(j.Dir) }

func spoolIn(dir string) sideoutputs.Spool { return sideoutputs.Spool(filepath.Join(dir, spoolName)) }

// emptySpool empties and returns the directory for the job's side outputs. Side outputs are printed text and reports,
// which workers do not compare. An earlier try may have left files there. emptySpool returns "" if the job produces no
// side outputs.
func (j *Job) emptySpool(a *action.Action) (sideoutputs.Spool, error) {
	if !a.Annexed || !j.Direct && !j.Rules.Has(build.RuleAnnex) {
		return "", nil
	}
	return j.Spool(), os.RemoveAll(string(j.Spool()))
}

// closeAnnex returns the summary of a job's side outputs (the annex), which goes into the build.Opening. Side outputs
// are printed text and reports, which workers do not compare. If the assignment has an encryption key, closeAnnex first
// encrypts the printed text.
//
// For a build of many short actions, the argument `results` holds the result of each action. It is nil if the build
// ended without such results.
func closeAnnex(l assignment, j *Job, p *Product, results []*build.Manifest) (build.Annexed, error) {
	if p.Annex == nil {
		return build.Annexed{}, nil
	}
	actions := []*action.Action{p.Action}
	if p.shift == nil {
		results = []*build.Manifest{p.Manifest}
	} else {
		actions = p.shift.actions
		if results == nil {
			results = sideoutputs.Failed(len(actions))
		}
	}
	var err error
	if l.sealTo != nil && !l.again { // the farm never asks for a recheck's annex, so it needs no encryption
		err = j.Spool().Seal(p.Annex, *l.sealTo)
	}
	// ErrKey means that the encryption key is unusable: the requester chose a bad one, or the build is a
	// challenge and has no key. The worker must still commit to a result, so it leaves the console output out
	// of the annex.
	keptBack := errors.Is(err, sideoutputs.ErrKey)
	if err != nil && !keptBack {
		return build.Annexed{}, fmt.Errorf("encrypting the command's console output: %w", err)
	}
	for i := 0; keptBack && i < len(p.Annex.Runs); i++ {
		for _, s := range p.Annex.Runs[i].Streams() {
			*s = sideoutputs.Stream{}
		}
	}
	return p.Annex.Claim(actions, results, func(int) bool { return keptBack }), nil
}
