package receivedresults

import (
	"context"
	"errors"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/coordinator/members"
	"gavel/raftfsm/build"
)

// Fallen implements gavelv1.DirectServer.
func (d *Direct) Fallen(ctx context.Context, in *gavelv1.FallenRequest) (*gavelv1.FallenAnswers, error) {
	account, leave, err := d.farm.Admit(ctx)
	if err != nil {
		return nil, err
	}
	defer leave()
	if !d.farm.Known(account) {
		return nil, status.Error(codes.PermissionDenied, "only keys with an account in this farm get direct answers")
	}
	out, err := d.fallen(ctx, account, in.SinceMillis)
	if err != nil || d.farm.Members == nil {
		return out, err
	}
	var silent error
	for _, p := range d.farm.Members.Others() {
		theirs, err := askPeer(ctx, p.Conn, &gavelv1.FallenRequest{SinceMillis: in.SinceMillis, Account: account[:]})
		if status.Code(err) == codes.FailedPrecondition {
			return nil, err
		}
		if err != nil {
			silent = status.Errorf(codes.FailedPrecondition, "%s did not report which of its direct answers were confirmed: check that it is running, and try again (%s)", p.Name, status.Convert(err).Message())
		}
		out.Answers, out.Direct = append(out.Answers, theirs.GetAnswers()...), out.Direct || theirs.GetDirect()
	}
	if silent != nil && out.Direct { // gavel up sets all its coordinators up alike
		return nil, silent
	}
	return out, nil
}

// askPeer asks another coordinator for its direct answers whose confirmation has failed.
func askPeer(ctx context.Context, conn grpc.ClientConnInterface, in *gavelv1.FallenRequest) (out *gavelv1.FallenAnswers, err error) {
	err = members.Patiently(ctx, func() (err error) {
		out, err = gavelv1.NewDirectClient(conn).FallenHere(ctx, in)
		return err
	})
	return out, err
}

// FallenHere implements gavelv1.DirectServer.
func (d *Direct) FallenHere(ctx context.Context, in *gavelv1.FallenRequest) (*gavelv1.FallenAnswers, error) {
	if _, err := d.farm.Coordinator(ctx); err != nil {
		return nil, err
	}
	if len(in.Account) != len(build.ID{}) {
		return nil, status.Errorf(codes.InvalidArgument, "the account id has %d bytes, want 32", len(in.Account))
	}
	return d.fallen(ctx, build.ID(in.Account), in.SinceMillis)
}

func (d *Direct) fallen(ctx context.Context, account build.ID, since int64) (*gavelv1.FallenAnswers, error) {
	if d.book == nil {
		return &gavelv1.FallenAnswers{}, nil
	}
	out, err := d.book.Fallen(ctx, account, since)
	if errors.Is(err, ErrUntended) {
		return nil, status.Errorf(codes.FailedPrecondition, "%s cannot confirm the answers that it gave before its last start: see its log for the reason", d.farm.Name)
	}
	if err != nil {
		return nil, status.FromContextError(err).Err()
	}
	out.Direct = out.Direct || d.farm.Direct
	return out, nil
}
