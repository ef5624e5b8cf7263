package client

import (
	"fmt"
	"slices"

	"gavel/internal/logins"
	"gavel/verify/dossier"
)

// Trust adds this farm to those that a request trusts, if the user has chosen it. A farm that was only found in ./farm,
// and does not run on this machine, may have come with the file that is being checked.
func (f *Farm) Trust(r *dossier.Request) {
	switch {
	case f.chosen && f.hasDir:
		r.Own = append(slices.Clip(r.Own), f.Cluster())
	case f.chosen:
		r.Known = append(slices.Clip(r.Known), f.Cluster())
	}
}

// Pin is like Trust, but also makes the request refuse evidence of any other farm, unless the request names one.
func (f *Farm) Pin(r *dossier.Request) {
	f.Trust(r)
	if r.Cluster == "" && r.Genesis == "" && f.chosen {
		r.Cluster = fmt.Sprintf("%x", f.Cluster())
	}
}

// usersTrust returns the farms that the user trusts.
func (f *Farm) usersTrust() *dossier.Trust {
	var r dossier.Request
	logins.ReadTrust(&r, "")
	f.Trust(&r)
	return &dossier.Trust{Known: r.Known, Own: r.Own, AllowTrial: r.AllowTrial}
}
