package api

import (
	"cmp"
	"context"
	"time"

	"gavel/api/farmtls"
	gavelv1 "gavel/api/gavel/v1"
)

// firstTimeout is how long WindowLogin waits for the first endpoint before it tries the others.
const firstTimeout = 2 * time.Second

// WindowLogin asks for a login link to a coordinator's web pages. The other coordinators accept the login too.
// WindowLogin prefers the first endpoint, so that the user gets the same address every time.
func (c *Client) WindowLogin(ctx context.Context, in *gavelv1.WindowLoginRequest) (*gavelv1.WindowLoginResponse, error) {
	c.pickFirst(ctx)
	return gavelv1.NewWindowClient(c.conn).Login(ctx, in)
}

// Pages returns the address of the web pages that WindowLogin gives access to, or "" if there are none.
func (c *Client) Pages(ctx context.Context) (string, error) {
	c.pickFirst(ctx)
	info, err := c.Info(ctx)
	return cmp.Or(info.GetPublicPages(), farmtls.Pages(info.GetLogUrl())), err
}

func (c *Client) pickFirst(ctx context.Context) {
	others := make(map[int]bool)
	for at := 1; at < c.conn.known(); at++ {
		others[at] = true
	}
	_, _, _, _ = c.conn.pick(ctx, gavelv1.Window_Login_FullMethodName, others, firstTimeout) // the next call goes to the picked coordinator
}
