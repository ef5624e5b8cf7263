package client

import (
	"context"
	"errors"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/refusal"
)

// WindowLink returns a one-time link to a coordinator's pages. With logs, that coordinator gets the
// secret LogKey, and can then read all logs that are encrypted to it.
func (f *Farm) WindowLink(ctx context.Context, logs bool) (*gavelv1.WindowLoginResponse, error) {
	request := &gavelv1.WindowLoginRequest{}
	if logs {
		key, err := f.LogKey()
		if err != nil {
			return nil, err
		}
		request.LogKey = key.Bytes()
	}
	answer, err := f.WindowLogin(ctx, request)
	if status.Code(err) == codes.Unimplemented {
		return nil, refusal.Because(errors.New("this coordinator has no pages: start the newest release of gavel on it"))
	}
	if err != nil {
		return nil, refusal.Plain(err)
	}
	return answer, nil
}
