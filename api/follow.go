package api

import (
	"context"
	"sync"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/retry"
)

// follow asks for changes of members until ctx ends. A removed coordinator may not know of its
// removal, or may hide it. So the others are asked too: now and then, and whenever the one in use has
// no leader or does not answer.
func (c *Client) follow(ctx context.Context) {
	for turn := 1; retry.Pause(ctx, followEvery); turn++ {
		c.conn.mu.Lock()
		conn, _ := c.conn.ready(nil)
		c.conn.mu.Unlock()
		if conn == nil {
			c.reconnect(ctx)
		} else if !c.askRosters(ctx, conn) || turn%surveyTurns == 0 {
			c.survey(ctx)
		}
	}
}

// reconnect greets the coordinators once. Their answers have the changes of members.
func (c *Client) reconnect(ctx context.Context) {
	_, _, _, _ = c.conn.pick(ctx, gavelv1.Farm_Info_FullMethodName, nil, infoTimeout) // the next turn tries again
}

// askRosters adopts the changes that one coordinator names, and reports whether it seems up to date.
func (c *Client) askRosters(ctx context.Context, conn *link) bool {
	ctx, cancel := context.WithTimeout(ctx, infoTimeout)
	defer cancel()
	known := len(c.Rosters())
	answer, err := gavelv1.NewHistoryClient(conn).Rosters(ctx, &gavelv1.RostersRequest{Known: uint64(known)})
	if err != nil {
		return status.Code(err) == codes.Unimplemented // members do not change while an earlier release is one
	}
	_, err = c.adopt(c.Cluster(), known, answer.Changes)
	return err == nil && answer.Led
}

// survey asks at all endpoints. A client that checks the signatures of rosters can take them from
// anybody. Other clients ask first whether the server is of their cluster.
func (c *Client) survey(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, infoTimeout)
	defer cancel()
	c.mu.Lock()
	checks := c.founders != nil
	c.mu.Unlock()
	all, _, _ := c.conn.entrants(nil) // after an error there are none
	var asking sync.WaitGroup
	for _, e := range all {
		asking.Go(func() {
			defer e.drop()
			if checks {
				c.askRosters(ctx, e.conn)
			} else {
				_ = c.greet(ctx, e.conn) // the others count
			}
		})
	}
	asking.Wait()
}
