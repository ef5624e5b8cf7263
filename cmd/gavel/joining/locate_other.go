//go:build !linux

package joining

import "gavel/api/client/access"

// locateJoined finds nothing, because no worker has joined from this machine.
func locateJoined(_ *access.Place, _ string, noFarm error) (*access.Place, string, error) {
	return nil, "", noFarm
}
