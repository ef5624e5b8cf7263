package access

import (
	"cmp"
	"encoding/hex"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"gavel/api/client/farmdir"
	"gavel/api/refusal"
	"gavel/internal/base/recoveryids"
)

// Place is where a farm is: a directory of this machine, or addresses.
type Place struct {
	// Dir is the farm's directory; empty if the farm is named by addresses.
	Dir farmdir.Dir
	// Addresses are HOST:PORT of coordinators.
	Addresses []string
	// Cluster is the farm's id, if gavel login remembered it; zero otherwise.
	Cluster [32]byte
	// Recoveries are accepted besides those of gavel cluster accept, such as the one in an invitation.
	Recoveries [][32]byte
	// Key is the key that gavel login remembered for this farm; empty otherwise.
	Key string
	// LoginErr says why it is unknown what gavel login remembered. It matters only to those who
	// need that: a farm that was named needs it no more than its key does.
	LoginErr error
	// NoProxy says that the addresses are reached without HTTPS_PROXY, as a coordinator reaches them.
	NoProxy bool
	// Named says that --farm named the farm.
	Named bool
	// WorkerKey is the key of the worker by whose directory the farm was named; empty otherwise. Only --key comes before it.
	WorkerKey string
	workerDir string
}

// Locate finds the farm that a user means: that of --farm, else of $GAVEL_FARM, else ./farm, else
// that of gavel login. A worker's directory stands for the worker's farm and key.
func Locate(flag string) (*Place, error) {
	named := farmdir.Named(flag)
	p := &Place{Named: flag != "", Addresses: farmdir.Addresses(named)}
	if named != "" && p.Addresses == nil {
		p.Dir = farmdir.Dir(named)
		if err := p.followWorker(); err != nil {
			return nil, refusal.Because(err)
		}
		return p, nil
	}
	l, err := ReadLogin()
	if err != nil && named == "" {
		return nil, refusal.Because(err)
	}
	p.LoginErr = err
	switch {
	case l == nil && named == "":
		return nil, farmdir.NoneNamed()
	case l == nil, named != "" && !slices.ContainsFunc(p.Addresses, func(a string) bool { return slices.Contains(l.Farm, a) }):
		return p, nil
	case named == "":
		p.Addresses = l.Farm
	}
	p.Key = l.Key
	p.Cluster, err = l.cluster()
	return p, err
}

// String is how the farm was named.
func (p *Place) String() string {
	return cmp.Or(p.workerDir, string(p.Dir), strings.Join(p.Addresses, ","))
}

// Keep is the directory in which attestations of a farm are kept that is named by its addresses.
func Keep(cluster [32]byte) farmdir.Dir {
	data := cmp.Or(recoveryids.UserDir(), filepath.Join(os.TempDir(), fmt.Sprintf("gavel-%d", os.Getuid()), "gavel"))
	return farmdir.Dir(filepath.Join(data, hex.EncodeToString(cluster[:8])))
}
