package action

import (
	"gavel/cas"
	"gavel/raftfsm/build"
	"gavel/verify/attest"
)

// Author is who built, as the farm's record has it.
type Author struct {
	Cluster, Build build.ID
	Worker         *build.Worker
	Role           attest.Role // of a panel's seat: validator
	Simulated      bool        // as in genesis
	Warm           bool        // as in its opening
	Form           attest.Form // of the statement: attest.FormUnder the build's rules
	// The author's wall clock in milliseconds since 1970.
	StartedWallMillis, FinishedWallMillis int64
}

// AuthorOf is the author of an opened attempt at a build: the worker as it was when
// it committed, in the role that its seat has.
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

// Provenance is what the author states about a result of this action, which was
// encoded or decoded. Worker and coordinators derive the same from the same bytes;
// what is withheld is so by the action itself.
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
