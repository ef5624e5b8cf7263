package logins

import (
	"os"
	"slices"
	"strings"

	"gavel/api/farmtls"
	"gavel/internal/farmdir"
	"gavel/verify/dossier"
)

// FoundHere reports whether gavel has taken ./farm, because neither --farm nor GAVEL_FARM names a farm.
func (p *Place) FoundHere() bool {
	return !p.Named && strings.TrimSpace(os.Getenv(farmdir.FarmVariable)) == "" && farmdir.Named("") != ""
}

// Chosen reports whether a farm that has answered at p counts as the user's own choice, and can therefore be trusted.
//
// A farm that was only found in ./farm counts only if all its addresses are on this machine. An attacker could ship
// such a directory together with the checked file, and point it at the attacker's own farm. But a download cannot start
// a farm on this machine.
func (p *Place) Chosen() bool {
	if !p.FoundHere() {
		return true
	}
	if p.Dir == "" || len(p.Dir.Remembered()) > 0 { // the addresses are in other files
		return false
	}
	file, err := p.Dir.Read()
	return err == nil && !slices.ContainsFunc(file.Endpoints, func(address string) bool { return !farmtls.Loopback(address) })
}

// ReadTrust adds to a request the farms that the user has named: by the directory in --farm, by the environment, and by
// a saved login. It leaves out ./farm, because that directory could have come with the file that is being checked.
func ReadTrust(r *dossier.Request, farmFlag string) {
	r.ReadEnvironment()
	if farmFlag != "" {
		r.AddOwn(farmFlag)
	}
	if id := ClusterOfVariable(); id != [32]byte{} {
		r.Known = append(r.Known, id)
	}
	if l, _ := ReadLogin(); l != nil { // a damaged login names no farm
		if id, err := ParseCluster(l.Cluster); err == nil {
			r.Known = append(r.Known, id)
		}
	}
}
