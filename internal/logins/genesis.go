package logins

import "gavel/verify/dossier"

// ReadGenesis implements api.Options.ReadGenesis.
func ReadGenesis(raw []byte) (cluster [32]byte, coordinators [][]byte, err error) {
	g, err := dossier.ReadGenesis(raw)
	if err != nil {
		return cluster, nil, err
	}
	for i := range g.Coordinators {
		coordinators = append(coordinators, g.Coordinators[i].Key)
	}
	return g.Digest(), coordinators, nil
}
