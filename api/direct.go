package api

import (
	"google.golang.org/grpc"

	"gavel/raftfsm/build"
)

// DirectAnswerBytes is what a worker signs when it gives a direct answer: the 32 bytes of
// H("direct answer" ‖ cluster ‖ worker ‖ action ‖ manifest). The last two are SHA-256 digests.
func DirectAnswerBytes(cluster, worker, action, manifest [32]byte) []byte {
	return (&build.RefuteAnswer{Worker: worker, Action: action, Signed: manifest}).AnswerBytes(cluster)
}

// Only returns a connection whose calls go to the coordinator at one address, and to no other. It
// checks who answers there as the client does, and signs in with the same key.
func (c *Client) Only(address string) (conn grpc.ClientConnInterface, closeIt func() error) {
	f := newFailover([]string{address}, infoTimeout, c.conn.dialer, c.greet)
	c.conn.mu.Lock()
	defer c.conn.mu.Unlock()
	f.secure, f.creds = c.conn.secure, c.conn.creds
	return f, f.close
}
