package action

import (
	"gavel/cas"
	"gavel/raftfsm/build"
	"gavel/verify/attest"
)

// Author describes the worker that ran a build and signs its provenance, as the farm has recorded that worker.
type Author struct {
	Cluster, Build build.ID
	Worker         *build.Worker
	Role           attest.Role // a member of a panel has the role validator
	Simulated      bool        // copied from the genesis
	Warm           bool        // the worker reports that it reused directories from earlier builds
	Form           attest.Form // the statement's format version: attest.FormUnder(the build's rules)
	// StartedWallMillis and FinishedWallMillis are read from the worker's wall clock, in milliseconds since 1970.
	StartedWallMillis, FinishedWallMillis int64
}

// AuthorOf returns the Author of an attempt (one worker's run) whose result has been revealed. The Author has the class
// that the worker had when it committed to the result. Its role is builder for seat 0 of the first round, and validator
// for every other attempt.
func AuthorOf(cluster, of build.ID, a *build.Attempt, worker build.Worker, simulated bool) Author {
	worker.Class = a.Class
	by := Author{
		Cluster: cluster, Build: of, Worker: &worker, Role: attest.RoleValidator, Simulated: simulated, Warm: a.Opening.Warm,
		StartedWallMillis: a.Opening.StartedWallMillis, FinishedWallMillis: a.Opening.FinishedWallMillis,
	}
	if a.Round == build.RoundFirst && a.Seat == 0 {
		by.Role = attest.RoleBuilder
	}
	return by
}

// Provenance returns the provenance statement that a worker signs for a result of this action. The action must have
// been encoded or decoded. The worker and the coordinators derive the same statement from the same bytes, because the
// action itself says whether its command is withheld.
func (a *Action) Provenance(by Author, result *build.Manifest) *attest.Provenance {
	p := &attest.Provenance{
		Cluster: by.Cluster, Build: by.Build, Role: by.Role, Simulated: by.Simulated, Form: by.Form, Warm: by.Warm,
		Builder: attest.Builder{Name: by.Worker.Name, Operator: by.Worker.Operator, Key: by.Worker.ID, Class: by.Worker.Class},
		Action:  blob(a.Digest), InputRoot: blob(a.InputRoot), Source: a.Source, Dependencies: a.Dependencies,
		WorkingDirectory: a.WorkDir, Platform: a.Root, Outputs: a.Outputs,
		TimeoutMillis: a.TimeoutMillis, SourceDateEpoch: SourceDateEpoch, Limits: a.Limits, Test: a.Test, OutputsAtRoot: a.OutputsAtRoot, Reports: a.Reports,
		Result: result, StartedMillis: by.StartedWallMillis, FinishedMillis: by.FinishedWallMillis,
	}
	if a.DependencyRoot != (cas.Digest{}) {
		p.DependencyRoot = blob(a.DependencyRoot)
	}
	if w := a.Withheld(); w != nil {
		commitment := w.Commitment()
		p.Withheld = &commitment
	} else {
		p.Command, p.Argv, p.Env = blob(a.Command), a.Argv, a.Env
	}
	return p
}

func blob(d cas.Digest) attest.Digest { return attest.Digest{SHA256: d.Sum(), SizeBytes: d.Size} }
