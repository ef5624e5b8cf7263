package webui

import (
	"cmp"
	"net/url"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/coordinator/buildindex"
	"gavel/raftfsm/build"
)

const monthLayout = "2006-01"

// accountCosts is the data of an account's page: what its builds have cost in one month.
type accountCosts struct {
	Name, Month    string
	Earlier, Later string // the links to the months before and after; empty if there is none
	Priced         bool   // the farm has a pool with prices
	Current        bool   // the sums include all builds of the log
	Total          buildindex.ProjectCost
	Projects       listPart[buildindex.ProjectCost]
}

// accountPage shows the reader's costs by project. The admin may name another account.
func (w *Window) accountPage(v *visit) (*view, error) {
	account, name, err := w.shownAccount(v)
	if err != nil {
		return nil, err
	}
	now, _ := time.Parse(monthLayout, time.Now().UTC().Format(monthLayout)) // it has this layout
	month, err := time.Parse(monthLayout, cmp.Or(v.FormValue("month"), now.Format(monthLayout)))
	if err != nil {
		return nil, status.Error(codes.InvalidArgument, "write the month as in 2026-12")
	}
	oldest := now.AddDate(0, 1-buildindex.CostMonths, 0)
	if month.Before(oldest) {
		return nil, status.Errorf(codes.NotFound, "this page has the last %d months: run gavel statement --month %s", buildindex.CostMonths, month.Format(monthLayout))
	}
	p := &accountCosts{Name: name, Month: month.Format(monthLayout), Priced: w.hasPrices(), Current: w.Builds.Current(v.Context())}
	link := func(months int) string {
		return "/account?" + url.Values{"name": {name}, "month": {month.AddDate(0, months, 0).Format(monthLayout)}}.Encode()
	}
	if month.After(oldest) {
		p.Earlier = link(-1)
	}
	if month.Before(now) {
		p.Later = link(1)
	}
	all, err := w.Builds.Costs(v.Context(), account, month)
	if err != nil {
		return nil, err
	}
	for _, project := range all {
		p.Total.Builds += project.Builds
		p.Total.Cost += project.Cost
	}
	p.Projects = partOf(v, all, listRows)
	return &view{Template: "account", Title: "Account " + name, Data: p}, nil
}

// shownAccount returns the account that a request names, or else the reader's own.
func (w *Window) shownAccount(v *visit) (id build.ID, name string, _ error) {
	if v.Reader.Name == "" {
		return id, "", status.Error(codes.Unauthenticated, "an account's page needs a login.")
	}
	if name = cmp.Or(v.FormValue("name"), v.Reader.Name); name == v.Reader.Name {
		return v.Reader.Account, name, nil
	}
	all, err := w.Farm.Accounts(v.Context(), &gavelv1.AccountsRequest{})
	if err != nil {
		return id, "", err
	}
	i := slices.IndexFunc(all.Accounts, func(a *gavelv1.Account) bool { return a.Name == name })
	if i < 0 {
		return id, "", status.Errorf(codes.NotFound, "the farm has no account %.80q", name)
	}
	if id = build.ID(all.Accounts[i].Id); !w.Farm.ReadsPurchasesOf(v.Reader.Account, id) {
		return id, "", status.Errorf(codes.PermissionDenied, "only %s and the admin see this page", name)
	}
	return id, name, nil
}
