package service

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"gavel/coordinator/ciruns"
	"gavel/internal/proof/cirun"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// A repository's name can pass to another owner, but its id cannot. So a CI rule without an id is pinned to the id in the
// first token that the farm accepts for the rule's repository.

// errPins marks a failure of the store that has the pins. It is no refusal, so the job may try again.
var errPins = errors.New("the coordinator cannot check the repository's id")

func (s *Server) pins() ciruns.Pins { return ciruns.Pins{Kept: s.Runs.Kept} }

// checkPin refuses a job whose repository has only the name of the repository to which a rule is pinned.
func (s *Server) checkPin(ctx context.Context, rule *build.CIRule, run *cirun.Run) error {
	if rule.RepositoryID != "" { // the match has compared it
		return nil
	}
	if run.RepositoryID == "" {
		return fmt.Errorf("the token has no id for the repository %s, so the farm cannot tell it from another repository of that name: upgrade the CI system", run.Repository)
	}
	accepted, err := s.pins().Accepts(ctx, rule.ID(), run.RepositoryID)
	if err != nil {
		return fmt.Errorf("%w: %w", errPins, err)
	}
	if !accepted {
		return fmt.Errorf("the rule %[1]s belongs to an earlier repository with the name %[2]s, and this job's repository has another id, %[3]s. "+
			"If the new repository is yours, the farm's admin renews the rule: gavel ci remove %[1]s, and then gavel ci add %[1]s with its former flags and --repository-id %[3]s",
			rule.Name, run.Repository, run.RepositoryID)
	}
	return nil
}

// pinRules pins all rules that name the repository of an accepted job. Otherwise a rule that is rarely used, such as one
// for releases, would stay open to a later owner of the name.
func (s *Server) pinRules(ctx context.Context, rules []*build.CIRule, run *cirun.Run) error {
	for _, r := range rules {
		if r.RepositoryID != "" || r.Issuer != run.Issuer || !strings.EqualFold(r.Repository, run.Repository) {
			continue
		}
		if err := s.pins().Pin(ctx, r.ID(), run.RepositoryID); err != nil {
			return fmt.Errorf("%w: %w", errPins, err)
		}
	}
	return nil
}

// unpinRemoved ends the pin of the rule that an applied command has removed. After a failure, the same rule still has
// its pin if the admin adds it again, which lets no stranger in.
func (s *Server) unpinRemoved(ctx context.Context, m *build.Command, rule build.ID) {
	var change build.ChangeCIRule
	if wire.Decode(m.Payload, &change) != nil || !change.Remove {
		return
	}
	var addedAgain bool // the command may be a repetition
	s.FSM.Read(func(st *raftfsm.State) {
		addedAgain = slices.ContainsFunc(st.CIRules(), func(r *build.CIRule) bool { return r.ID() == rule })
	})
	if addedAgain {
		return
	}
	if err := s.pins().Remove(ctx, rule); err != nil {
		s.Log.Warn("a removed CI rule keeps its repository id", "rule", change.Rule.Name, "error", err)
	}
}
