package dossier

import (
	"os"
	"path/filepath"
	"strings"

	"gavel/internal/base/shortid"
	"gavel/internal/base/userinput"
	"gavel/raftfsm"
)

// These environment variables say which farms the user trusts.
const (
	// FarmVariable has the directory of the user's own farm, or a farm's addresses.
	FarmVariable = "GAVEL_FARM"
	// ClusterVariable has the id of a farm that the user trusts.
	ClusterVariable = "GAVEL_CLUSTER"
	// AllowTrialVariable is 1 if each worker of a trial farm counts as a machine.
	AllowTrialVariable = "GAVEL_ALLOW_TRIAL"
)

// farmGenesis is the name of the genesis in a farm's directory.
const farmGenesis = "genesis.bin"

// ReadEnvironment adds the farms that the environment names to r.Known and r.Own, and sets r.AllowTrial if the
// environment allows trial farms.
func (r *Request) ReadEnvironment() {
	if id, ok := shortid.Whole(strings.TrimSpace(os.Getenv(ClusterVariable))); ok {
		r.Known = append(r.Known, id)
	}
	if dir := strings.TrimSpace(os.Getenv(FarmVariable)); dir != "" {
		r.AddOwn(dir)
	}
	r.AllowTrial = r.AllowTrial || strings.TrimSpace(os.Getenv(AllowTrialVariable)) == "1"
}

// AddOwn adds the farm in a directory to r.Own. It reports whether the directory has a farm. An address names no farm
// offline, even if a directory has its name.
func (r *Request) AddOwn(dir string) bool {
	if userinput.Addresses(dir) != nil {
		return false
	}
	raw, err := readPart(filepath.Join(dir, farmGenesis), raftfsm.MaxGenesisBytes)
	if err != nil {
		return false
	}
	g, err := ReadGenesis(raw)
	if err != nil {
		return false
	}
	r.Own = append(r.Own, g.Digest())
	return true
}
