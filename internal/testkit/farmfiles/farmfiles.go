// Package farmfiles is a kit for tests that need the directory of a farm and no farm: it
// writes what gavel up writes before it starts a node. Only tests import it. It never listens
// on a port or starts a process.
package farmfiles

import (
	"errors"
	"os"
	"testing"

	"gavel/internal/farmdir"
	"gavel/internal/farmdir/newfarm"
)

// New writes the files that gavel up makes before it starts a node.
func New(t testing.TB, dir string) farmdir.Dir {
	t.Helper()
	d, s := farmdir.Dir(dir), &newfarm.Settings{Coordinators: 1, Workers: 2, Sandbox: "native", Listen: "127.0.0.1:0", Host: "127.0.0.1", GRPCPorts: []int{1}, RaftPorts: []int{2}, LogPorts: []int{3}}
	err := errors.Join(os.MkdirAll(dir, 0o700), newfarm.CreateFarm(d, s), farmdir.WriteJSON(d.Settings(), s), newfarm.WriteConfigs(d, s), newfarm.WriteFarmFile(d, s, nil))
	if err != nil {
		t.Fatal(err)
	}
	return d
}
