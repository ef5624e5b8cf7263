package payments

import (
	"context"
	"errors"
	"fmt"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/api"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/refusal"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// Farm is the interface through which one account queries a farm's books and sends it commands.
type Farm interface {
	Books(context.Context, *gavelv1.BooksRequest) (*gavelv1.BooksResponse, error)
	// Accounts returns the ids of accounts by their names.
	Accounts(context.Context) (map[string]build.ID, error)
	// Do sends a command to the farm. It returns the same errors as api.Client.Do.
	Do(context.Context, build.Type, wire.Record) (*gavelv1.Receipt, error)
}

// Remote implements Farm with an API client.
type Remote struct{ *api.Client }

// Books implements Farm. It refuses a farm whose rules have no transfers.
func (r Remote) Books(ctx context.Context, in *gavelv1.BooksRequest) (*gavelv1.BooksResponse, error) {
	out, err := gavelv1.NewBooksClient(r.CASConn()).Read(ctx, in)
	if status.Code(err) == codes.Unimplemented || err == nil && !build.Rules(out.Rules).Has(build.RuleTreasurer) {
		return nil, refusal.Because(fmt.Errorf("this command needs the market's rules %d, but the farm is under older rules: the admin can switch with `gavel cluster rules newest`", build.RuleTreasurer.Since()))
	}
	if err != nil {
		return nil, fmt.Errorf("asking for the books: %w", refusal.Plain(err))
	}
	return out, nil
}

// Accounts asks the farm for its accounts, and returns their ids by name. It implements [Farm].
func (r Remote) Accounts(ctx context.Context) (map[string]build.ID, error) {
	answer, err := r.Farm().Accounts(ctx, &gavelv1.AccountsRequest{})
	if err != nil {
		return nil, fmt.Errorf("asking for the accounts: %w", refusal.Plain(err))
	}
	ids := map[string]build.ID{}
	for _, a := range answer.Accounts {
		if a.Name != "" && len(a.Id) == len(build.ID{}) {
			ids[a.Name] = build.ID(a.Id)
		}
	}
	return ids, nil
}

// Step asks the farm to move a payout to the state `to`. It is safe to repeat.
func Step(ctx context.Context, f Farm, p *gavelv1.Payout, to build.PayoutState) error {
	if len(p.Account) != len(build.ID{}) {
		return errors.New("the farm lists a payout without an account")
	}
	_, err := f.Do(ctx, build.TypePayoutStep, &build.PayoutStep{Account: build.ID(p.Account), Number: p.Number, State: to})
	return err
}

// refusedWith returns the code with which the farm has refused a command, or build.Done if it has not.
func refusedWith(err error) build.Code {
	if r, ok := errors.AsType[*api.RefusedError](err); ok {
		return r.Code
	}
	return build.Done
}
