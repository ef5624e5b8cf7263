package api

import (
	"context"
	"sync"
	"time"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/base/retry"
)

// follow polls the current coordinator for membership changes until ctx ends. That coordinator may have been removed
// from the farm without knowing or admitting it. So follow also asks all coordinators: once in surveyTurns polls, and
// whenever the current coordinator has no leader or does not answer.
func (c *Client) follow(ctx context.Context) {
	for turn := 1; retry.Pause(ctx, followEvery); turn++ {
		c.conn.mu.Lock()
		conn, _ := c.conn.readyConn(nil)
		c.conn.mu.Unlock()
		if conn == nil {
			c.reconnect(ctx)
		} else if !c.askRosters(ctx, conn) || turn%surveyTurns == 0 {
			c.askAllForRosters(ctx)
		}
	}
}

// reconnect makes one attempt to connect to a coordinator. Connecting calls Info, whose response includes the
// membership changes.
func (c *Client) reconnect(ctx context.Context) {
	_, _, _, _ = c.conn.pick(ctx, gavelv1.Farm_Info_FullMethodName, nil, infoTimeout) // after a failure, follow tries again at its next poll
}

// askRosters asks one coordinator for membership changes, and adopts them. It returns false if that coordinator may
// be out of date: it has no leader, does not answer, or sends changes that the client refuses.
func (c *Client) askRosters(ctx context.Context, conn *link) bool {
	ctx, cancel := context.WithTimeout(ctx, infoTimeout)
	defer cancel()
	known := len(c.Rosters())
	answer, err := gavelv1.NewHistoryClient(conn).Rosters(ctx, &gavelv1.RostersRequest{Known: uint64(known)})
	if err != nil {
		return false
	}
	conn.polled.Store(new(time.Now()))
	_, err = c.adoptRosters(c.Cluster(), known, answer.Changes)
	return err == nil && answer.Led
}

// askAllForRosters asks all endpoints for membership changes. A client that knows the genesis keys can verify the rosters'
// signatures, so it accepts rosters from any server. A client without those keys first checks that the server
// belongs to the expected cluster.
func (c *Client) askAllForRosters(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, infoTimeout)
	defer cancel()
	c.mu.Lock()
	checks := c.founders != nil
	c.mu.Unlock()
	all, _, _ := c.conn.entrants(nil) // the list is empty after an error
	var asking sync.WaitGroup
	for _, e := range all {
		asking.Go(func() {
			defer e.drop()
			if checks {
				c.askRosters(ctx, e.conn)
			} else {
				_ = c.greet(ctx, e.conn) // ignore a failure, because other endpoints may answer
			}
		})
	}
	asking.Wait()
}
