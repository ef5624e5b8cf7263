package recovery

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"gavel/api/invitation"
	"gavel/internal/base/shortid"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/verify/keys"
)

// Access says whom a recovered farm lets in. It leaves out everything that the farm refuses, such as revoked keys,
// expired tokens, and the tokens and CI rules of dropped accounts.
type Access struct {
	AdminKey    string       `json:"admin_key"` // its fingerprint
	Members     []Member     `json:"members"`   // by operator and name
	Customers   []string     `json:"customers"`
	Open        bool         `json:"open"` // anybody can open an account, and is then a customer
	Tokens      []Token      `json:"tokens"`
	CIRules     []CIRule     `json:"ci_rules"`
	Invitations []Invitation `json:"invitations"` // the reusable ones: the farm learns of another only when it is used
}

// Member is an admitted account, or an admitted key that has no account yet.
type Member struct {
	Name     string `json:"name"` // the short id of a key without an account
	Operator string `json:"operator"`
	Role     string `json:"role"` // requester, worker, treasurer, or key
	Key      string `json:"key"`  // its fingerprint
}

// Token is a token for Bazel.
type Token struct {
	ID    string    `json:"id"`
	Name  string    `json:"name"`
	Owner string    `json:"owner"`
	Until time.Time `json:"until"`
}

// CIRule is a rule that accepts CI jobs.
type CIRule struct {
	Name       string `json:"name"`
	Repository string `json:"repository"`
	Payer      string `json:"payer"`
}

// Invitation is a reusable invitation for workers.
type Invitation struct {
	ID       string    `json:"id"`
	Operator string    `json:"operator"`
	Until    time.Time `json:"until"`
	Record   string    `json:"record"` // for gavel cluster invite --revoke; it is no secret
}

func accessOf(s *raftfsm.State, now time.Time) Access {
	admin, _ := s.Account(build.AccountID(s.Genesis().AdminKey))
	a := Access{
		AdminKey: keys.Fingerprint(build.AccountID(admin.Key)), Open: s.ServesCustomers(),
		Members: []Member{}, Customers: []string{}, Tokens: []Token{}, CIRules: []CIRule{}, Invitations: []Invitation{},
	}
	a.addAccounts(s)
	a.addKeysWithoutAccount(s)
	slices.Sort(a.Customers)
	slices.SortFunc(a.Members, func(x, y Member) int { return cmp.Or(cmp.Compare(x.Operator, y.Operator), cmp.Compare(x.Name, y.Name)) })
	for _, t := range s.StandingOrders(admin.ID) {
		if !t.Ended(now.UnixMilli()) && !s.ShutsOut(t.Owner) {
			a.Tokens = append(a.Tokens, Token{ID: fmt.Sprintf("%x", t.ID), Name: t.Name, Owner: s.Name(t.Owner), Until: timeOf(t.UntilWallMillis)})
		}
	}
	for _, r := range s.CIRules() {
		if !s.ShutsOut(r.Payer) {
			a.CIRules = append(a.CIRules, CIRule{Name: r.Name, Repository: r.Repository, Payer: s.Name(r.Payer)})
		}
	}
	for _, r := range s.ReusableInvitations(now.UnixMilli()) {
		v := r.Invitation
		a.Invitations = append(a.Invitations, Invitation{ID: fmt.Sprintf("%x", v.ID()), Operator: v.Operator, Until: timeOf(v.ExpiresWallMillis), Record: invitation.Record(v)})
	}
	return a
}

// addAccounts adds the members and the customers. The rule of a CI job stands for the job's account.
func (a *Access) addAccounts(s *raftfsm.State) {
	for _, account := range s.Accounts() {
		_, isJob := s.Job(account.ID)
		if isJob || account.Role == escrow.Admin || account.Role == escrow.Coordinator || s.KeyRevoked(account.ID) {
			continue
		}
		role := account.Role.String()
		if account.ID == s.Treasurer() {
			role = "treasurer"
		}
		switch s.Admission(account.ID) {
		case raftfsm.AdmissionMember:
			a.Members = append(a.Members, Member{Name: account.Name, Operator: s.OperatorOf(account.ID), Role: role, Key: keys.Fingerprint(build.AccountID(account.Key))})
		case raftfsm.AdmissionCustomer:
			a.Customers = append(a.Customers, account.Name)
		}
	}
}

func (a *Access) addKeysWithoutAccount(s *raftfsm.State) {
	for _, list := range s.Operators() {
		for _, m := range list.Members {
			if _, _, known := s.KeyOwner(m.Account); !known {
				a.Members = append(a.Members, Member{Name: shortid.Of(m.Account), Operator: list.Operator, Role: "key", Key: keys.Fingerprint(m.Account)})
			}
		}
	}
}

func timeOf(wallMillis int64) time.Time {
	return time.UnixMilli(wallMillis).UTC().Truncate(time.Second)
}
