package client

import (
	"context"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/refusal"
)

// WindowLink returns a one-time login link to a coordinator's web pages. If `logs` is true, WindowLink sends the account's
// private log key (see LogKey) to that coordinator. The coordinator can then read all build logs that are encrypted to that key.
// So can each other coordinator that the browser reaches with the login.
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
	if err != nil {
		return nil, refusal.Plain(err)
	}
	return answer, nil
}
