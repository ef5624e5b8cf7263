package logins

import (
	"cmp"
	"encoding/hex"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"gavel/api/refusal"
	"gavel/internal/base/recoveryids"
	"gavel/internal/farmdir"
)

// Place is the location of a farm: either a directory on this machine, or the addresses of its coordinators.
type Place struct {
	// Dir is the farm's directory; empty if the farm is named by addresses.
	Dir farmdir.Dir
	// Addresses lists the coordinators, as HOST:PORT.
	Addresses []string
	// Cluster is the farm's id, if gavel login saved it or a worker's configuration names it. Otherwise it is zero.
	Cluster [32]byte
	// Recoveries are the ids of disaster recoveries that the client accepts in addition to those accepted with gavel
	// cluster accept. An invitation, for example, can carry such an id.
	Recoveries [][32]byte
	// Key is the key that gavel login saved for this farm, or empty if there is none.
	Key string
	// LoginErr is the error from reading the saved login. It matters only if the caller needs that login, which is not the
	// case if the user has named both the farm and the key.
	LoginErr error
	// NoProxy says that the addresses are reached without HTTPS_PROXY, as a coordinator reaches them.
	NoProxy bool
	// Named is true if the farm was given with the --farm flag.
	Named bool
	// WorkerKey is the worker's key if the farm was given as a worker's directory, and empty otherwise. Only --key takes
	// precedence over it.
	WorkerKey string
	workerDir string
}

// Locate finds the farm that a user means. It tries, in order: the value of the --farm flag, $GAVEL_FARM, ./farm, and
// the farm that gavel login saved. A worker's directory selects that worker's farm and key.
func Locate(flag string) (*Place, error) {
	named := farmdir.Named(flag)
	p := &Place{Named: flag != "", Addresses: farmdir.Addresses(named)}
	if named != "" && p.Addresses == nil {
		p.Dir = farmdir.Dir(named)
		if err := p.resolveWorkerDir(); err != nil {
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

// String returns the farm's directory or addresses, as the user named them.
func (p *Place) String() string {
	return cmp.Or(p.workerDir, string(p.Dir), strings.Join(p.Addresses, ","))
}

// Keep returns the local directory in which attestations are saved for a farm that is reached by its addresses.
func Keep(cluster [32]byte) farmdir.Dir {
	data := cmp.Or(recoveryids.UserDir(), filepath.Join(os.TempDir(), fmt.Sprintf("gavel-%d", os.Getuid()), "gavel"))
	return farmdir.Dir(filepath.Join(data, hex.EncodeToString(cluster[:8])))
}
