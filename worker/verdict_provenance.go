package worker

import (
	"errors"
	"fmt"
	"log/slog"

	"gavel/api/action"
	"gavel/raftfsm/build"
	"gavel/verify/attest"
	"gavel/verify/keys"
)

// attester signs a statement about how a result was built. The coordinators derive the same
// statement from the action, the build's record and the opening, and check the signature.
type attester struct {
	farm      build.ID
	simulated bool
	self      *build.Worker // this worker's name and operator, as registered
	signer    *keys.Signer
	log       *slog.Logger
}

// sign returns the signature of the statement. It returns nil if the result contains
// something that a statement cannot express.
func (a *attester) sign(j *Job, p *Product, o *build.Opening) ([]byte, error) {
	statement, err := a.statement(j, p, o)
	if errors.Is(err, attest.ErrProvenance) {
		a.log.Warn("result is committed to without a statement", "build", full(j.Build), "why", err)
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("writing the provenance statement: %w", err)
	}
	return attest.Sign(statement, a.signer)
}

func (a *attester) statement(j *Job, p *Product, o *build.Opening) ([]byte, error) {
	self := *a.self
	self.Class = j.class
	by := action.Author{
		Cluster: a.farm, Build: j.Build, Worker: &self, Role: attest.RoleValidator, Simulated: a.simulated, Form: attest.FormUnder(j.Rules),
		StartedWallMillis: o.StartedWallMillis, FinishedWallMillis: o.FinishedWallMillis, Warm: o.Warm,
	}
	if j.Builder {
		by.Role = attest.RoleBuilder
	}
	return p.Action.Provenance(by, p.Manifest).Statement()
}
