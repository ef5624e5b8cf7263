package api

import (
	"google.golang.org/grpc"

	"gavel/raftfsm/build"
)

// DirectAnswerBytes returns the message that a worker signs for a direct answer, a result that a client gets before the farm builds the action.
// The message is the 32-byte hash H("direct answer" ‖ cluster ‖ worker ‖ action ‖ manifest), where action and manifest are SHA-256 digests.
func DirectAnswerBytes(cluster, worker, action, manifest [32]byte) []byte {
	return (&build.RefuteAnswer{Worker: worker, Action: action, Signed: manifest}).AnswerBytes(cluster)
}

// Only returns a connection to the single coordinator at address, without failover. The connection verifies the
// coordinator's identity and authenticates in the same way as c.
func (c *Client) Only(address string) (conn grpc.ClientConnInterface, closeIt func() error) {
	f := newFailover([]string{address}, infoTimeout, c.conn.dialer, c.greet)
	c.conn.mu.Lock()
	defer c.conn.mu.Unlock()
	f.creds = c.conn.creds
	return f, f.close
}
