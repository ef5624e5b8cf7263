package tokenclient

import (
	"context"
	"encoding/hex"
	"fmt"
	"strings"
	"time"

	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/refusal"
	"gavel/internal/base/shortid"
	"gavel/internal/reapi/tokens"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// The states of a listed token.
const (
	Valid   = "valid"
	Expired = "expired"
	Revoked = "revoked"
)

// minIDDigits is the shortest part of an id that names a token, as for builds.
const minIDDigits = 8

// Listed is a token without its secret. Amounts are micro-credits.
type Listed struct {
	Order      build.ID       `json:"-"`
	ID         string         `json:"id"`
	Name       string         `json:"name"`
	Owner      string         `json:"owner"`
	State      string         `json:"state"`
	Pool       string         `json:"pool"`
	Validators uint32         `json:"validators"`
	SamplePPM  uint32         `json:"sample_ppm"`
	Early      bool           `json:"early"`
	TestsOnce  bool           `json:"tests_once"`
	MaxPrice   escrow.Credits `json:"max_price"`
	Budget     escrow.Credits `json:"budget"`
	Total      escrow.Credits `json:"total"`
	Spent      escrow.Credits `json:"spent"`
	Held       escrow.Credits `json:"held"`
	Running    uint32         `json:"running"`
	Opened     time.Time      `json:"opened"`
	Until      time.Time      `json:"until"`
}

// List returns the tokens of farm's account, or for the admin those of all accounts, oldest first.
func List(ctx context.Context, farm *client.Farm) ([]Listed, error) {
	if _, err := Supported(ctx, farm); err != nil {
		return nil, err
	}
	answer, err := gavelv1.NewTokensClient(farm.CASConn()).List(ctx, &gavelv1.ListTokensRequest{})
	if err != nil {
		return nil, refusal.Plain(err)
	}
	list := []Listed{}
	for _, t := range answer.Tokens {
		var o build.StandingOrder
		if err := wire.Decode(t.Order, &o); err != nil {
			return nil, fmt.Errorf("reading the farm's list of tokens: %w", err)
		}
		state := Valid
		if o.Revoked {
			state = Revoked
		} else if o.Ended(answer.WallMillis) {
			state = Expired
		}
		list = append(list, Listed{
			Order: o.ID, ID: hex.EncodeToString(o.ID[:]), Name: o.Name, Owner: t.Owner, State: state, Pool: o.Pool, Validators: o.Validators, SamplePPM: o.SamplePPM,
			Early: o.Early, TestsOnce: o.TestsOnce, MaxPrice: o.MaxPrice, Budget: o.Budget, Total: o.Total, Spent: o.Spent, Held: o.Held, Running: o.Builds,
			Opened: time.UnixMilli(o.OpenedWallMillis).UTC(), Until: time.UnixMilli(o.UntilWallMillis).UTC(),
		})
	}
	return list, nil
}

// Find returns the token that word identifies by its name, a prefix of its id, or its full text. Names can be reused,
// so a valid token is preferred to tokens that have ended.
func Find(list []Listed, word string) (Listed, error) {
	if strings.Contains(word, tokens.Prefix) {
		t, err := tokens.Parse(word)
		if err != nil {
			return Listed{}, refusal.Because(err)
		}
		id := t.Order()
		word = hex.EncodeToString(id[:])
	}
	var valid, ended []Listed
	for _, t := range list {
		switch {
		case (word == "" || t.Name != word) && (len(word) < minIDDigits || !strings.HasPrefix(t.ID, word)):
		case t.State == Valid:
			valid = append(valid, t)
		default:
			ended = append(ended, t)
		}
	}
	switch {
	case len(valid) == 1:
		return valid[0], nil
	case len(valid) > 1:
		var candidates []string
		for _, t := range valid {
			candidates = append(candidates, fmt.Sprintf("%.16s  %q of %s", t.ID, t.Name, t.Owner))
		}
		return Listed{}, refusal.Because(shortid.Ambiguous("tokens", fmt.Sprintf("%q", word), candidates))
	case len(ended) > 0:
		return ended[len(ended)-1], nil
	}
	return Listed{}, refusal.Because(fmt.Errorf("this key has no token %q: gavel keys token list shows its tokens", word))
}
