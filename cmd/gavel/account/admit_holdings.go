package account

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/refusal"
	"gavel/internal/base/shortid"
	"gavel/internal/reapi/tokenclient"
	"gavel/raftfsm/build"
)

// holdingsTimeout limits the queries for an account's teams, tokens, CI rules and images before it is dropped or
// its key changes. They must not delay that step for long.
const holdingsTimeout = 10 * time.Second

// holdings are the teams, tokens, CI rules and images that the caller may see.
type holdings struct {
	teams  []client.Team
	tokens []tokenclient.Listed
	rules  []client.CIRule
	images []*gavelv1.Image
	unread []string // a warning for each kind that could not be read
}

// readHoldings fetches the teams, tokens, CI rules and images from the farm. It records failures as warnings instead of
// failing, because a key must be revocable even while a store is down.
func readHoldings(ctx context.Context, f *client.Farm, asAdmin bool) *holdings {
	ctx, cancel := context.WithTimeout(ctx, holdingsTimeout)
	defer cancel()
	h := new(holdings)
	note := func(kind string, err error) {
		if err != nil {
			h.unread = append(h.unread, fmt.Sprintf("warning: the %s could not be read, so none are named: %v", kind, refusal.Plain(err)))
		}
	}
	info, err := f.Info(ctx)
	note("teams, tokens and CI rules", err)
	rules := build.Rules(info.GetRules())
	if rules.Has(build.RuleTeams) {
		h.teams, err = f.Teams(ctx)
		note("teams", err)
	}
	if rules.Has(build.RuleStandingOrders) {
		h.tokens, err = tokenclient.List(ctx, f)
		note("tokens", err)
	}
	switch {
	case !rules.Has(build.RuleNewcomers):
	case !asAdmin:
		h.unread = append(h.unread, "CI rules stay as they are. The admin sees them with gavel ci list")
	default:
		h.rules, err = f.CIRules(ctx)
		note("CI rules", err)
	}
	images, err := f.Farm().Images(ctx, &gavelv1.ImagesRequest{})
	note("images", err)
	h.images = images.GetImages()
	return h
}

// ties holds the names of the team, tokens, CI rules and images that belong to one account.
type ties struct {
	team                  string
	tokens, rules, images []string
	tokenIDs              []string // in the order of tokens; another account may have a token of the same name
}

func (h *holdings) tiesOf(id build.ID, name string) ties {
	t := ties{team: teamOf(h.teams, name)}
	for _, token := range h.tokens {
		if token.Owner == name && token.State == tokenclient.Valid {
			t.tokens = append(t.tokens, cmp.Or(token.Name, shortid.Of(token.Order)))
			t.tokenIDs = append(t.tokenIDs, shortid.Of(token.Order))
		}
	}
	for _, rule := range h.rules {
		if rule.Payer == name {
			t.rules = append(t.rules, rule.Name)
		}
	}
	for _, image := range h.images {
		switch {
		case idOf(image.AddedBy) != id:
		case len(image.Names) == 0:
			t.images = append(t.images, image.Digest)
		default:
			t.images = append(t.images, image.Names...)
		}
	}
	return t
}

func teamOf(teams []client.Team, account string) string {
	for _, t := range teams {
		if slices.Contains(t.Accounts, account) {
			return t.Name
		}
	}
	return ""
}
