package newfarm

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"gavel/api/refusal"
	"gavel/api/seal"
	"gavel/coordinator"
	"gavel/internal/base/dataformat"
	"gavel/internal/farmdir"
	"gavel/internal/protocol/trialfarm"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
	"gavel/verify/keys"
	"gavel/worker"
)

const (
	PoolName      = "default"
	ratePoolName  = "rate" // it sorts after PoolName, and the first pool is the default
	RequesterName = "requester"
	// startingCredits is the balance with which each initial account of a new farm starts. In a private farm, and in a farm
	// with a treasurer, the accounts start empty.
	startingCredits = 10_000 * escrow.One
	// defaultStake is a worker's stake. It covers about two hundred first builds with the default timeout.
	defaultStake = 5_000 * escrow.One
)

// FoundingParams are the parameters from which those of a new farm are derived.
var FoundingParams = build.DefaultParams

// FoundingRules are the rules under which a new farm begins. Tests set older ones.
var FoundingRules = build.NewestRules

func CoordinatorName(i int) string { return fmt.Sprintf("coordinator-%d", i) }

func WorkerName(i int) string { return fmt.Sprintf("worker-%d", i) }

func operatorName(i int) string { return fmt.Sprintf("operator-%d", i) }

func machineName(i int) string { return fmt.Sprintf("machine-%d", i) }

func sealName(node string) string { return node + "-seal" }

func ConfigName(node string) string {
	return node + ".json"
}

// CreateFarm makes a farm's keys and genesis. It replaces files of an interrupted attempt,
// because no farm has used them. The caller then writes up.json, which completes the farm.
func CreateFarm(dir farmdir.Dir, s *Settings) error {
	for _, stale := range []string{dir.Keys(), dir.Genesis()} {
		if err := os.RemoveAll(stale); err != nil {
			return fmt.Errorf("removing the files of an interrupted start: %w", err)
		}
	}
	if err := os.Mkdir(dir.Keys(), 0o700); err != nil {
		return fmt.Errorf("generating the farm's keys: %w", err)
	}
	g, err := newGenesis(s)
	if err != nil {
		return err
	}
	s.Keyless = cmp.Or(s.Keyless, keylessOnLoopback)
	if err := foundFarm(dir, s, g); err != nil {
		return fmt.Errorf("creating the farm's genesis: %w", err)
	}
	return coordinator.WriteGenesis(dir.Genesis(), g)
}

// newGenesis returns a genesis without keys and members.
func newGenesis(s *Settings) (*raftfsm.Genesis, error) {
	g := &raftfsm.Genesis{
		Name: "farm", CreatedWallMillis: time.Now().UnixMilli(), Currency: "credits", Simulated: true, Rules: FoundingRules,
		Params: s.params(), Pools: []build.Pool{{Name: PoolName, Lane: build.LaneSpot, Domain: build.DomainOperator}}, Drop: startingCredits,
	}
	var err error
	if g.Params.Treasury, err = s.treasury(); err != nil {
		return nil, err
	}
	if s.Private {
		g.Pools[0].Lane, g.Pools[0].Domain, g.Drop = build.LaneHouse, build.DomainMachine, 0
	} else if g.Rules.Has(build.RuleRates) {
		g.Pools = append(g.Pools, build.Pool{Name: ratePoolName, Lane: build.LaneRate, Domain: build.DomainOperator, Shares: PoolName, Rate: build.DefaultRateRules()})
	}
	for i := 0; s.isTrial() && i < len(g.Pools); i++ {
		g.Pools[i].Class = trialfarm.Class
	}
	return g, nil
}

// foundFarm generates the keys of all initial accounts and nodes, and adds them to the genesis.
func foundFarm(dir farmdir.Dir, s *Settings, g *raftfsm.Genesis) error {
	newKey := func(name string) (*keys.Signer, error) { return keys.Create(dir.Key(name), keys.Ed25519) }
	admin, err := newKey(farmdir.KeyAdmin)
	if err != nil {
		return err
	}
	cluster, err := newKey(farmdir.KeyCluster)
	if err != nil {
		return err
	}
	requester, err := newKey(farmdir.KeyRequester)
	if err != nil {
		return err
	}
	if err := newLogKey(dir.Key(farmdir.KeyRequesterLog)); err != nil {
		return err
	}
	g.AdminKey, g.ClusterKey = admin.Public, cluster.Public
	g.Founders = []raftfsm.Founder{{Key: requester.Public, Name: RequesterName, Role: escrow.Requester}}
	if s.Private {
		local, err := newKey(farmdir.KeyLocal)
		if err != nil {
			return err
		}
		if err := newLogKey(dir.Key(farmdir.KeyLocalLog)); err != nil {
			return err
		}
		g.Founders = append(g.Founders, raftfsm.Founder{Key: local.Public, Name: farmdir.KeyLocal, Role: escrow.Requester})
	}
	for i := 1; i <= s.Coordinators; i++ {
		m, err := newMember(dir, i)
		if err != nil {
			return err
		}
		g.Coordinators = append(g.Coordinators, m)
	}
	for i := 1; i <= s.Workers; i++ {
		key, err := newKey(WorkerName(i))
		if err != nil {
			return err
		}
		g.Founders = append(g.Founders, raftfsm.Founder{Key: key.Public, Name: WorkerName(i), Role: escrow.Worker})
		g.Operators = append(g.Operators, build.Admit{Operator: operatorName(i), Members: []build.Member{{Account: key.ID, Machine: machineName(i)}}})
	}
	if err := s.addTreasurer(dir, g); err != nil {
		return err
	}
	slices.SortFunc(g.Coordinators, func(a, b build.Coordinator) int { return wire.Compare32(a.ID, b.ID) })
	slices.SortFunc(g.Operators, func(a, b build.Admit) int { return cmp.Compare(a.Operator, b.Operator) })
	return g.Sign(admin.Sign)
}

func newLogKey(path string) error {
	k, err := seal.GenerateKey()
	if err != nil {
		return err
	}
	return seal.WriteKey(path, k)
}

func newMember(dir farmdir.Dir, i int) (build.Coordinator, error) {
	name := CoordinatorName(i)
	key, err := keys.Create(dir.Key(name), keys.Ed25519)
	if err != nil {
		return build.Coordinator{}, err
	}
	sealKey, err := seal.GenerateKey()
	if err != nil {
		return build.Coordinator{}, err
	}
	public := sealKey.Public()
	return build.Coordinator{ID: key.ID, Name: name, Operator: fmt.Sprintf("coordinators-%d", i), Key: key.Public, SealKey: public[:]},
		seal.WriteKey(dir.Key(sealName(name)), sealKey)
}

// CheckNew returns an error unless a new farm can be created in dir. The directory must be empty, or contain only the
// leftovers of an interrupted creation.
func CheckNew(dir farmdir.Dir) error {
	if there(dir.Node(ConfigName(MachineNode))) {
		return refusal.Because(fmt.Errorf("%s is the directory of a coordinator in a multi-machine farm: nothing was done. Start that coordinator with `%s`", dir, dir.Start()))
	}
	entries, err := os.ReadDir(string(dir))
	if err != nil {
		return fmt.Errorf("reading %s: %w", dir, err)
	}
	ours := []string{"keys", "genesis.bin", farmdir.LockName, farmdir.NodesLockName}
	for _, e := range entries {
		if !slices.Contains(ours, e.Name()) && !dataformat.IsMark(e.Name()) && !isTemporary(e.Name()) {
			return refusal.Because(fmt.Errorf("%s is not empty (it contains %q) and is not a farm directory: nothing was done. Name a new or empty directory with --farm", dir, e.Name()))
		}
	}
	return nil
}

// isTemporary reports whether name is that of a temporary file that an interrupted start can leave behind.
func isTemporary(name string) bool {
	return slices.ContainsFunc([]string{".genesis-", ".up.json-", ".gavel-doctor-"}, func(prefix string) bool { return strings.HasPrefix(name, prefix) })
}

// WriteConfigs writes the configuration of each node. It does so at every start, so that the
// nodes find each other after the farm's addresses have changed.
func WriteConfigs(dir farmdir.Dir, s *Settings) error {
	abs, err := filepath.Abs(string(dir))
	if err != nil {
		return fmt.Errorf("finding %s: %w", dir, err)
	}
	d := farmdir.Dir(abs)
	var peers []coordinator.Peer
	for i := 1; i <= s.Coordinators; i++ {
		peers = append(peers, coordinator.Peer{Name: CoordinatorName(i), Address: Address(s.Host, s.GRPCPorts[i-1]), RaftAddress: Address(s.Host, s.RaftPorts[i-1])})
	}
	next := d.Key(farmdir.KeyClusterNext)
	if _, err := os.Stat(next); err != nil {
		next = ""
	}
	local, localLog := localKeys(d, s)
	for i, p := range peers {
		store, apart := storeOf(d, s, i+1)
		c := coordinator.Config{
			Name: p.Name, Dir: d.Node(p.Name), Genesis: d.Genesis(), Key: d.Key(p.Name), SealKey: d.Key(sealName(p.Name)),
			ClusterKey: d.Key(farmdir.KeyCluster), NextClusterKey: next, LogListen: Address(s.Host, s.LogPorts[i]),
			LocalKey: local, LocalLogKey: localLog, LocalVerifyPPM: s.VerifyPPM, LocalTestsOnce: s.TestsOnce, LocalEarly: s.Early, LocalDirect: s.Direct,
			Store: store, Mirror: apart, Retain: s.Retain, RetainProofs: s.RetainProofs, Peers: peers, LogFile: filepath.Join(d.Node(p.Name), "log"),
			LogFormat: s.LogFormat, LogLevel: s.LogLevel, MetricsListen: s.metricsOf(i), MetricsRemote: s.MetricsRemote,
			TLSCertificate: s.TLSCertificate, TLSKey: s.TLSKey, PublicLog: s.PublicLog, Keyless: s.Keyless == keylessAlways,
		}
		s.Budget.configure(&c)
		if s.Everywhere() {
			s.listenEverywhere(&c, i)
		}
		if err := writeConfig(d, p.Name, c); err != nil {
			return err
		}
	}
	for i := 1; i <= s.Workers; i++ {
		if err := writeConfig(d, WorkerName(i), WorkerConfig(d, s, i)); err != nil {
			return err
		}
	}
	return nil
}

func writeConfig(d farmdir.Dir, node string, config any) error {
	if err := os.Mkdir(d.Node(node), 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("creating the directory of %s: %w", node, err)
	}
	return farmdir.WriteJSON(filepath.Join(d.Node(node), ConfigName(node)), config)
}

func WorkerConfig(d farmdir.Dir, s *Settings, i int) worker.Config {
	name := WorkerName(i)
	kind, runtime := s.sandbox(i)
	c := worker.Config{
		Name: name, Dir: d.Node(name), KeyFile: d.Key(name), Pool: PoolName, Operator: operatorName(i), Machine: machineName(i),
		Sandbox: kind, Runtime: runtime, LogFile: filepath.Join(d.Node(name), "log"),
		LogFormat: s.LogFormat, LogLevel: s.LogLevel, MetricsListen: s.metricsOf(s.Coordinators + i - 1), MetricsRemote: s.MetricsRemote,
	}
	if kind == worker.SandboxDocker {
		c.DockerImages, c.KeepSpare = s.DockerImages, s.KeepSpare
	}
	c.Misbehave = s.Misbehave[i]
	for _, port := range s.GRPCPorts {
		c.Endpoints = append(c.Endpoints, Address(s.Host, port))
	}
	// The rates are 0.010 to 0.018, and no two are alike. A private farm has them too, because it may open a pool with prices.
	c.Rate = new(worker.Amount(10_000 + (i-1)%9*1000 + (i-1)/9))
	if !s.Private {
		c.Stake, c.FinishedPrice = worker.Amount(defaultStake), s.FinishedPrice
		if s.HasTreasurer { // the stake is money, so the farm's owner says how much
			c.Stake = 0
		}
		c.PromiseSpeed = !s.HasTreasurer // a broken promise costs pay, so with real money the farm's owner decides
		if stake, ok := s.Stake[i]; ok {
			c.Stake = stake
		}
	}
	return c
}

// WriteFarmFile writes farm.json: where the farm is, and which keys its users have.
func WriteFarmFile(dir farmdir.Dir, s *Settings, nodes []farmdir.Node) error {
	return writeFarmFile(dir, s.Endpoints(), nodes)
}

func writeFarmFile(dir farmdir.Dir, endpoints []string, nodes []farmdir.Node) error {
	abs, err := filepath.Abs(string(dir))
	if err != nil {
		return fmt.Errorf("finding %s: %w", dir, err)
	}
	d := farmdir.Dir(abs)
	requester, err := keys.Load(context.Background(), d.Key(farmdir.KeyRequester))
	if err != nil {
		return err
	}
	return farmdir.WriteJSON(d.File(), &farmdir.File{
		Endpoints: endpoints, Nodes: nodes, ClusterKey: d.Key(farmdir.KeyCluster) + keys.PublicSuffix,
		Requester: farmdir.Requester{Name: RequesterName, Account: hex.EncodeToString(requester.ID[:]), Key: d.Key(farmdir.KeyRequester), LogKey: d.Key(farmdir.KeyRequesterLog)},
	})
}
