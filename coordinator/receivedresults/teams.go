package receivedresults

import (
	"context"
	"slices"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
)

// Teams implements gavelv1.AnswersServer.
func (s *Server) Teams(ctx context.Context, _ *gavelv1.TeamsRequest) (*gavelv1.TeamsResponse, error) {
	account, leave, err := s.Farm.Admit(ctx)
	if err != nil {
		return nil, err
	}
	defer leave()
	if !s.Farm.Known(account) {
		return nil, status.Error(codes.PermissionDenied, "your key has no account in this farm, so it is in no team")
	}
	if err := s.Farm.CatchUp(ctx); err != nil {
		return nil, err
	}
	own, admin := s.teamOf(account)
	out, byName := &gavelv1.TeamsResponse{}, map[string]*gavelv1.Team{}
	s.Farm.FSM.Read(func(st *raftfsm.State) {
		for _, t := range st.Teams() {
			if admin || t.Name == own {
				byName[t.Name] = &gavelv1.Team{Name: t.Name, Operator: t.Members.Operator, Uploads: t.Uploads, Logs: t.Logs}
				out.Teams = append(out.Teams, byName[t.Name])
			}
		}
		for _, a := range st.Accounts() {
			if m := st.Teammate(a.ID, ""); byName[m.Team] != nil && m.Rule == "" {
				byName[m.Team].Accounts = append(byName[m.Team].Accounts, a.Name)
			}
		}
		for _, r := range st.CIRules() {
			if t := byName[st.Teammate(build.ID{}, r.Name).Team]; t != nil {
				t.Rules = append(t.Rules, r.Name)
			}
		}
	})
	// An operator that has only workers is not worth a line.
	out.Teams = slices.DeleteFunc(out.Teams, func(t *gavelv1.Team) bool { return t.Operator && !t.Uploads && len(t.Accounts)+len(t.Rules) == 0 })
	for _, t := range out.Teams {
		slices.Sort(t.Accounts)
	}
	return out, nil
}
