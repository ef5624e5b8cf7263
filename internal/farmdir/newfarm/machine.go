package newfarm

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"gavel/api/refusal"
	"gavel/api/seal"
	"gavel/cas/remote"
	"gavel/coordinator"
	"gavel/internal/base/dataformat"
	"gavel/internal/base/protecteddirs"
	"gavel/internal/farmdir"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/verify/keys"
)

// Machine describes the directory of one coordinator in a farm of several machines. The configuration file is written
// last, so a directory that contains it is complete.
type Machine struct {
	Dir    farmdir.Dir
	Name   string
	Listen string // HOST:PORT
	Store  string // a directory or a service; empty is store in Dir
	// Advertise is the host at which other machines reach the coordinator. If it is empty, the host of Listen is used.
	Advertise string

	TLSCertificate, TLSKey, Treasurer, WorkerTimeout string // as in Settings
	PublicLog                                        bool   // as in Settings
	Early, Direct                                    bool   // as in Settings; only Found reads them
	Retain, RetainProofs                             string // as in Settings
	// Keyless is the value of --keyless, or nil if that flag was not given. Only Found reads it.
	Keyless *bool
	Budget
}

// MachineNode names the key, the directory and the configuration of a Machine's coordinator.
const MachineNode = dataformat.MachineNode

// machineWorkerTimeout is the default for how long a worker may be silent in a farm of several machines. The build of a
// lost machine must run elsewhere within 5 s, so this leaves half a second for the next tick, the award and the start
// of a sandbox.
const machineWorkerTimeout = "4.5s"

// unfinishedName is the name of a marker file that exists while Found runs. If a later run finds it, the keys in that
// directory were never used and may be replaced.
const unfinishedName = ".unfinished"

// ConfigFile is the path of the coordinator's configuration.
func (m *Machine) ConfigFile() string { return m.Dir.Node(ConfigName(MachineNode)) }

// Config chooses the ports as gavel up does, and returns the configuration. Its paths are relative
// to Dir. It writes nothing.
func (m *Machine) Config() (*coordinator.Config, error) {
	const d = farmdir.Dir("")
	store, err := cmp.Or(m.Store, d.Store()), error(nil)
	if remote.Is(store) {
		_, err = remote.Parse(store)
	} else if m.Store != "" {
		store, err = storeDir(store)
	}
	if err != nil {
		return nil, refusal.Malformed("--store: %v", err)
	}
	s := &Settings{Coordinators: 1, Listen: m.Listen, TLSCertificate: m.TLSCertificate, TLSKey: m.TLSKey}
	if err := cmp.Or(s.checkCertificate(), m.Budget.check(), checkRetention(m.Retain, m.RetainProofs)); err != nil {
		return nil, err
	}
	if err := s.ChoosePorts(); err != nil {
		return nil, err
	}
	if err := s.CheckPorts(PortTimeout); err != nil {
		return nil, err
	}
	host, err := advertised(m.Advertise, s.Host)
	if err != nil {
		return nil, err
	}
	c := &coordinator.Config{
		Name: m.Name, Dir: MachineNode, Genesis: d.Genesis(), Key: d.Key(MachineNode), SealKey: d.Key(sealName(MachineNode)), ClusterKey: d.Key(farmdir.KeyCluster),
		Store: store, Mirror: true, Prepared: true, Farm: ".", LogListen: Address(s.Host, s.LogPorts[0]),
		TLSCertificate: s.TLSCertificate, TLSKey: s.TLSKey, PublicLog: m.PublicLog,
		Peers: []coordinator.Peer{{Name: m.Name, Address: Address(host, s.GRPCPorts[0]), RaftAddress: Address(host, s.RaftPorts[0])}},
	}
	m.Budget.configure(c)
	c.Retain, c.RetainProofs = m.Retain, m.RetainProofs
	if !keepsForever(m.Retain) {
		c.StoreSize = cmp.Or(c.StoreSize, machineShare)
	}
	if s.Everywhere() || host != s.Host {
		s.listenEverywhere(c, 0)
		c.LogURL = "http://" + Address(host, s.LogPorts[0])
	}
	return c, nil
}

// SavePublicLog writes m.PublicLog into the existing configuration.
func (m *Machine) SavePublicLog() error {
	return farmdir.EditJSON(m.ConfigFile(), func(c *coordinator.Config) error {
		c.PublicLog = m.PublicLog
		return nil
	})
}

// storeDir returns the absolute path of a store directory. It refuses a path that looks like a mistyped address of a
// storage service, because the blobs could not be moved to that service later.
func storeDir(path string) (string, error) {
	first, _, _ := strings.Cut(path, "/")
	switch info, err := os.Stat(path); {
	case strings.Contains(first, ":"):
		return "", errors.New("a storage service's address must begin with s3://, grpc:// or grpcs://. For a directory with a colon in its name, write ./ before it")
	case first == "~":
		return "", errors.New("the shell has not expanded the ~: give the full path")
	case err == nil && !info.IsDir():
		return "", fmt.Errorf("%s is not a directory", path)
	}
	return filepath.Abs(path)
}

// Keys loads the coordinator's keys, and creates them if there are none.
//
// Raft's log is created together with new keys. If the keys exist but the log is gone, Keys returns an error. With an
// empty log the coordinator would have forgotten its votes, and could vote twice.
func (m *Machine) Keys(ctx context.Context) (*keys.Signer, *seal.PrivateKey, error) {
	signing, sealing := m.Dir.Key(MachineNode), m.Dir.Key(sealName(MachineNode))
	if !there(signing) {
		if err := m.makeKeys(signing, sealing); err != nil {
			return nil, nil, fmt.Errorf("generating the coordinator's keys: %w", err)
		}
	}
	if !there(filepath.Join(m.Dir.Node(MachineNode), "raft")) {
		return nil, nil, refusal.Because(fmt.Errorf("%s has a coordinator's keys but not its log, so the coordinator could vote twice: nothing was done. Remove that coordinator with gavel cluster remove, and join with an empty directory", m.Dir))
	}
	key, err := keys.Load(ctx, signing)
	if err != nil {
		return nil, nil, err
	}
	sealKey, err := seal.ReadKey(sealing)
	return key, sealKey, err
}

func (m *Machine) makeKeys(signing, sealing string) error {
	if err := m.refuseAny(m.ConfigFile(), m.Dir.Genesis(), m.Dir.File(), m.Dir.Key(farmdir.KeyCluster)); err != nil {
		return err
	}
	if err := protecteddirs.Native().Check([]string{string(m.Dir)}); err != nil {
		return refusal.Because(fmt.Errorf("nothing was done, because %w", err))
	}
	if err := errors.Join(os.MkdirAll(string(m.Dir), 0o755), os.MkdirAll(m.Dir.Keys(), 0o700)); err != nil {
		return err
	}
	if err := coordinator.PrepareDir(m.Dir.Node(MachineNode)); err != nil {
		return err
	}
	if err := errors.Join(dataformat.Mark(string(m.Dir), m.Dir.Node(MachineNode)), protecteddirs.HideFromGit(string(m.Dir))); err != nil {
		return err
	}
	if !there(sealing) {
		if err := newLogKey(sealing); err != nil {
			return err
		}
	}
	_, err := keys.Create(signing, keys.Ed25519)
	return err
}

// Found creates a new farm with this machine as its only coordinator, and returns the cluster's id.
func (m *Machine) Found(ctx context.Context, private bool) (id build.ID, err error) {
	s := &Settings{Private: private, Treasurer: m.Treasurer, Early: m.Early, Direct: m.Direct, WorkerTimeout: m.WorkerTimeout}
	if m.Keyless != nil {
		s.SetKeyless(*m.Keyless)
	}
	if err := cmp.Or(m.CheckFormat(), s.checkTreasurer(), s.checkProvisional(), s.checkWorkerTimeout(), s.checkKeyless()); err != nil {
		return id, err
	}
	own := []string{m.Dir.Keys(), m.Dir.Genesis(), m.Dir.File(), m.Dir.Node(MachineNode)}
	unfinished := m.Dir.Node(unfinishedName)
	if err = m.refuseAny(m.ConfigFile()); err == nil && !there(unfinished) {
		err = m.refuseAny(own...)
	}
	if err != nil {
		return id, err
	}
	c, err := m.Config()
	if err != nil {
		return id, err
	}
	if !keepsForever(m.Retain) { // only here, because a coordinator that joins follows the farm
		c.RetainLogs = cmp.Or(c.RetainLogs, newRetainLogs)
	}
	if err = os.MkdirAll(string(m.Dir), 0o755); err == nil {
		err = farmdir.WriteFile(unfinished, nil, 0o600)
	}
	for _, stale := range own {
		err = cmp.Or(err, os.RemoveAll(stale))
	}
	if err != nil {
		return id, fmt.Errorf("creating the farm directory: %w", err)
	}
	if id, err = m.writeGenesis(ctx, private); err != nil {
		return id, err
	}
	c.LocalEarly, c.LocalDirect, c.Keyless = m.Early, m.Direct, s.Keyless == keylessAlways
	if c.Keyless || private && m.Keyless == nil && !c.Reachable() {
		c.LocalKey, c.LocalLogKey = farmdir.Dir("").Key(farmdir.KeyLocal), farmdir.Dir("").Key(farmdir.KeyLocalLog)
	}
	if err := m.WriteFarmFile(c); err != nil {
		return id, err
	}
	if err := farmdir.WriteJSON(m.ConfigFile(), c); err != nil {
		return id, err
	}
	return id, os.Remove(unfinished)
}

// WriteFarmFile writes farm.json, which tells clients how to reach the coordinator that c configures. The file names a
// requester if Dir has a requester's key.
func (m *Machine) WriteFarmFile(c *coordinator.Config) error {
	endpoints := []string{c.Addresses().API}
	if there(m.Dir.Key(farmdir.KeyRequester)) {
		return writeFarmFile(m.Dir, endpoints, nil)
	}
	public, err := filepath.Abs(m.Dir.Key(farmdir.KeyCluster) + keys.PublicSuffix)
	return cmp.Or(err, farmdir.WriteJSON(m.Dir.File(), &farmdir.File{Endpoints: endpoints, ClusterKey: public}))
}

func (m *Machine) writeGenesis(ctx context.Context, private bool) (id build.ID, err error) {
	key, sealKey, err := m.Keys(ctx)
	if err != nil {
		return id, err
	}
	s := &Settings{Private: private, Treasurer: m.Treasurer, WorkerTimeout: cmp.Or(m.WorkerTimeout, machineWorkerTimeout)}
	g, err := newGenesis(s)
	if err != nil {
		return id, err
	}
	public := sealKey.Public()
	g.Simulated, g.Coordinators = false, []build.Coordinator{{ID: key.ID, Name: m.Name, Operator: m.Name, Key: key.Public, SealKey: public[:]}}
	if err := foundFarm(m.Dir, s, g); err != nil {
		return id, fmt.Errorf("creating the farm's genesis: %w", err)
	}
	if _, err := raftfsm.New(g); err != nil {
		return id, refusal.Because(fmt.Errorf("no farm was made: %w", err))
	}
	return g.Digest(), coordinator.WriteGenesis(m.Dir.Genesis(), g)
}

// refuseAny returns an error if one of the paths exists.
func (m *Machine) refuseAny(paths ...string) error {
	for _, path := range paths {
		if there(path) {
			return refusal.Because(fmt.Errorf("%s exists already: nothing was done. Name a new or empty directory with --farm", path))
		}
	}
	return nil
}

func there(path string) bool {
	_, err := os.Lstat(path)
	return err == nil || errors.Is(err, fs.ErrPermission)
}
