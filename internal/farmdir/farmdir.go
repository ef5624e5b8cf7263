// Package farmdir describes the directory that gavel up creates for a farm: the paths of its files, the content of
// farm.json, and how to recognise such a directory under any name. It never starts a node and never changes a farm.
// docs/guides/operating/MACHINES.md lists the files.
package farmdir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/kballard/go-shellquote"

	"gavel/api"
	"gavel/api/refusal"
	"gavel/internal/base/userinput"
	"gavel/verify/dossier"
)

// Dir is the directory of a farm that `gavel up` made. docs/guides/operating/MACHINES.md lists its files.
type Dir string

func (d Dir) File() string { return filepath.Join(string(d), "farm.json") }

func (d Dir) Settings() string { return filepath.Join(string(d), "up.json") }

func (d Dir) Genesis() string { return filepath.Join(string(d), "genesis.bin") }

func (d Dir) Keys() string { return filepath.Join(string(d), "keys") }

func (d Dir) Key(name string) string { return filepath.Join(d.Keys(), name) }

func (d Dir) Store() string { return filepath.Join(string(d), "store") }

func (d Dir) Node(name string) string { return filepath.Join(string(d), name) }

func (d Dir) Attestations(build string) string {
	return filepath.Join(string(d), "attestations", build)
}

// Start returns the command line that starts the farm, or the single coordinator, in this directory.
func (d Dir) Start() string {
	config := d.Node("coordinator.json")
	_, noConfig := os.Stat(config)
	_, noRecord := os.Stat(d.Node("machine.json")) // gavel up writes it
	if noConfig == nil && noRecord != nil {
		return "gavel coordinator --config " + shellquote.Join(config)
	}
	return "gavel up --farm " + shellquote.Join(string(d))
}

// These are the names of the lock files that a running farm holds.
const (
	LockName      = "lock"       // by gavel up
	NodesLockName = "nodes.lock" // by the nodes
)

// These are the names of the key files in keys/. That directory also has one key for each node, named after the node.
const (
	KeyAdmin        = "admin"
	KeyCluster      = "cluster"
	KeyClusterNext  = "cluster-next" // the cluster key after gavel keys rotate; the file may not exist
	KeyRequester    = "requester"
	KeyRequesterLog = "requester-log" // X25519, opens the logs
	// KeyLocal and KeyLocalLog are the keys that a private farm uses for programs on its own machine that have no key, such
	// as Bazel.
	KeyLocal    = "local"
	KeyLocalLog = "local-log" // X25519, opens the logs
)

// File is the content of farm.json, which gives a farm's addresses, its nodes and its default requester.
type File struct {
	// Endpoints are the gRPC addresses of the coordinators, as HOST:PORT.
	Endpoints []string `json:"endpoints"`
	// Secure has no effect, because machines always talk over TLS. Stored files may have the key.
	Secure bool `json:"secure,omitempty"`
	// Nodes lists the processes that `gavel up` started when it last ran.
	Nodes []Node `json:"nodes"`
	// Requester is the default account for submitting builds.
	Requester Requester `json:"requester"`
	// ClusterKey is the path of the cluster's public key.
	ClusterKey string `json:"cluster_key"`
}

type Node struct {
	Name    string `json:"name"`
	Role    string `json:"role"` // "coordinator" or "worker"
	PID     int    `json:"pid"`
	Address string `json:"address"` // of its gRPC; workers listen nowhere
}

type Requester struct {
	Name    string `json:"name"`
	Account string `json:"account"` // hex
	Key     string `json:"key"`     // path of the signing key
	LogKey  string `json:"log_key"` // path of the key that opens logs
}

// MaxFarmFileBytes limits the size of farm.json. It is enough for far more than a hundred
// nodes.
const MaxFarmFileBytes = 1 << 20

// Read loads farm.json.
func (d Dir) Read() (*File, error) {
	raw, err := ReadFile(d.File(), MaxFarmFileBytes)
	if errors.Is(err, fs.ErrNotExist) {
		next := fmt.Sprintf("Start one with `%s`", d.Start())
		if strings.Contains(string(d), ".") && !strings.ContainsAny(string(d), "/,") {
			next += fmt.Sprintf(". If %s is an address, add the port: %s:7300", d, d)
		}
		if strings.Contains(string(d), "://") {
			next = "A farm's address is HOST:PORT, such as farm.example:7300, and not a URL"
		}
		return nil, refusal.NoFarm(fmt.Errorf("there is no farm in %s: nothing was sent. %s", d, next))
	}
	if errors.Is(err, fs.ErrPermission) {
		return nil, refusal.Because(fmt.Errorf("you may not read the farm's settings: %w. Nothing was sent. The farm's owner can grant access with `chmod 755 %s`; keys and blobs stay private", err, d))
	}
	if err != nil {
		return nil, refusal.Because(fmt.Errorf("reading the farm's settings: %w", err))
	}
	f := new(File)
	if _, err := userinput.JSON(raw, f, userinput.Options{MoreKeys: true}); err != nil {
		return nil, refusal.Because(fmt.Errorf("reading %s: %w. `gavel up --farm %s` writes this file again", d.File(), err, shellquote.Join(string(d))))
	}
	return f, nil
}

// Trust configures o to accept only this directory's farm: the cluster id must match the genesis, and receipts must be
// signed by the coordinators that the genesis names, or by their successors. If the directory has coordinators, it is
// on one of the farm's machines, so Trust also turns off the HTTP proxy.
func (d Dir) Trust(o *api.Options) error {
	raw, err := ReadFile(d.Genesis(), MaxGenesisBytes)
	if err != nil {
		return fmt.Errorf("reading genesis: %w", err)
	}
	g, err := dossier.ReadGenesis(raw)
	if err != nil {
		return err
	}
	o.Cluster = g.Digest()
	for _, name := range []string{d.Settings(), d.Node("coordinator.json")} {
		if _, err := os.Stat(name); err == nil {
			o.NoProxy = true
		}
	}
	for i := range g.Coordinators {
		o.CoordinatorKeys = append(o.CoordinatorKeys, g.Coordinators[i].Key)
	}
	return nil
}
