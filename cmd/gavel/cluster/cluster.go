package cluster

import (
	"cmp"
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"gavel/api"
	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/refusal"
	"gavel/cmd/gavel/account"
	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/connect"
	"gavel/cmd/gavel/ui"
	"gavel/internal/base/retry"
	"gavel/internal/base/webproxy"
	"gavel/internal/display"
	"gavel/internal/protocol/buildterms"
	"gavel/raftfsm/build"
)

const (
	// startTimeout is how long cluster status --wait gives a coordinator that was just started to open its port.
	startTimeout = 30 * time.Second
	// connectPause is the time between two attempts to connect to a starting coordinator.
	connectPause = 200 * time.Millisecond
)

// ClusterReport is the JSON output of gavel cluster status.
type ClusterReport struct {
	Cluster string `json:"cluster"` // its id, the digest of its genesis, in hex
	// GroupKey is the coordinators' threshold public key, 96 bytes in hex. It is empty until they have generated it.
	GroupKey string              `json:"group_key"`
	LogURL   string              `json:"log_url"` // where the transparency log is served; empty where it is not
	Leader   string              `json:"leader"`
	Term     uint64              `json:"term"`
	Rules    uint32              `json:"rules"` // of the market, by number
	Nodes    []clusterNodeReport `json:"nodes"`
	// Changing is the reason why a change of the cluster's members is not complete. It is empty if no change is under way.
	Changing string `json:"changing"`
	// Pools reports for each pool whether it can run builds and, if not, why.
	Pools []display.Ability `json:"pools"`
	// Decides reports for each pool whether it has enough workers to settle a dispute when results differ.
	Decides []display.Decides `json:"decides"`
	// StatesDiffer is true if two coordinators have different state hashes after the same Raft entry.
	StatesDiffer bool `json:"states_differ"`
	// Faults has a sentence for each fault of the farm; --check fails if there is one.
	Faults []string `json:"faults"`
	// Warnings has a sentence for each unsafe setting of a coordinator, and for an expiring certificate. Warnings do not
	// fail --check.
	Warnings []string `json:"warnings,omitempty"`
	// Unadmitted lists the accounts that are not admitted, which is not a fault. It is omitted if the caller is not a
	// member, or if the coordinator runs an earlier release.
	Unadmitted *unadmittedReport `json:"unadmitted,omitempty"`

	keysHeld bool // after a restore, so the pools count no workers
}

// unadmittedReport lists the accounts that are not admitted to a farm with a private pool. A very long list is cut, but
// the counts include all accounts.
type unadmittedReport struct {
	Strangers     []string `json:"strangers"`
	StrangerCount uint32   `json:"stranger_count"`
	Customers     []string `json:"customers"`
	CustomerCount uint32   `json:"customer_count"`
	// Workers lists the registered workers that are missing from their operators' key lists.
	Workers []string `json:"workers"`
	lines   []string
}

func newUnadmittedReport(u *gavelv1.Unadmitted) *unadmittedReport {
	r := &unadmittedReport{
		Strangers: append([]string{}, u.Strangers...), StrangerCount: u.StrangerCount,
		Customers: append([]string{}, u.Customers...), CustomerCount: u.CustomerCount,
		Workers: []string{}, lines: account.UnadmittedLines(u),
	}
	for _, w := range u.Workers {
		r.Workers = append(r.Workers, w.Name)
	}
	return r
}

type clusterNodeReport struct {
	Name      string `json:"name"`
	State     string `json:"state"` // leader, follower, candidate, unreachable
	Index     uint64 `json:"index"` // the last entry it applied
	StateHash string `json:"state_hash"`
	Standing  string `json:"standing"` // candidate, ready, member, removing, leaving
	Address   string `json:"address"`
	// StoreTrouble is the reason why the coordinator's store does not work, or empty if it works.
	StoreTrouble string `json:"store_trouble"`
}

func Command() *cobra.Command {
	c := &cobra.Command{
		Use:   "cluster",
		Short: "found a farm of several machines; show and change its coordinators",
		Long: `Founds a farm of several machines, shows and changes its coordinators, renews
the group key, or switches the farm to newer market rules.

  gavel cluster init --farm farm
  gavel cluster invite --farm farm        # needs the admin's key
  gavel cluster remove NAME --farm farm   # needs the admin's key
  gavel cluster status --farm farm
  gavel cluster handover --farm farm      # needs the admin's key
  gavel cluster rules newest --farm farm  # needs the admin's key
  gavel cluster recover --farm farm       # after a majority is lost for good`,
		Args: cobra.NoArgs,
		RunE: cli.Action(func(context.Context, *cobra.Command, []string) error {
			return cli.Usage("the subcommand is missing: gavel cluster status, init, invite, join, remove, handover, rules, recover or accept")
		}),
	}
	c.AddCommand(initCommand(), joinCommand(), prepareCommand(), recoverCommand(), acceptCommand(), inviteCommand(), removeCommand())
	c.AddCommand(statusCommand(), handoverCommand(), rulesCommand())
	return c
}

func statusCommand() *cobra.Command {
	var wait, check bool
	var pool string
	c := connect.Command(&cobra.Command{
		Use:   "status",
		Short: "show the cluster's id, its leader, and how far each coordinator is",
		Long: `Shows the cluster's id and group key, which coordinator leads, and how far each
coordinator is.

  gavel cluster status --farm farm --json
  gavel cluster status --farm farm --check --can-build default

People who verify or audit this farm need the id (--cluster) and the group key
(--group-key). For each coordinator you see the index of the last entry that it
applied, and the hash of its state. Coordinators at the same index must have the
same hash. Then come its standing and its address:

  candidate  has joined, and copies the logs and the blobs
  ready      has them, and waits for the next group key
  member     counts
  removing   was removed, and counts until the next group key
  leaving    serves only the builds that began with it

A line for each pool says what becomes of a build without flags: the pool can
build, or builds wait, or it cannot build, and why. The farm answers by the rule
that admits builds. Another line says what the pool can decide if results differ.

On a farm with a private pool, members also see the accounts that are not
admitted. That is no fault. Nor is a worker that its operator does not list.

Each fault has a line too: a coordinator's trouble, rules that are too old for
new builds, keys that are held after a restore, or workers that share a computer
and can validate each other. In the Helm chart's pod RELEASE-admin, the command
also asks Kubernetes why no coordinator answers, or why no worker comes.

The exit status is 1 if the coordinators' states differ, with --check if there
is any fault, and with --can-build unless that pool can build. With --wait it
waits up to 30s for a coordinator to start, and as long again for these checks.`,
		Args: cli.Wants(),
	}, connect.Observer, "print JSON", func(ctx context.Context, call *connect.Call) error {
		if call.Command.Flags().Changed("can-build") {
			if err := cli.CheckName("a pool", pool); err != nil {
				return err
			}
		}
		giveUp := time.Now().Add(startTimeout)
		f, err := call.Connect(ctx)
		if wait && errors.Is(err, api.ErrNoCluster) {
			call.Term.Say("waiting: no coordinator answers")
			if proxy := new(webproxy.Error); errors.As(err, &proxy) {
				call.Term.Say("%v", proxy)
			}
			for errors.Is(err, api.ErrNoCluster) && time.Now().Before(giveUp) && retry.Pause(ctx, connectPause) {
				f, err = call.Connect(ctx)
			}
		}
		if err != nil {
			return explainSilence(ctx, call, err)
		}
		if wait {
			if err := awaitChange(ctx, f, call.Term); err != nil {
				return err
			}
		}
		r, err := askCluster(ctx, f)
		for giveUp = time.Now().Add(startTimeout); err == nil && wait; {
			pending := check && len(r.Faults) > 0 || r.cannotBuild(pool) != nil
			if !pending || time.Now().After(giveUp) || !retry.Pause(ctx, connectPause) {
				break
			}
			r, err = askCluster(ctx, f)
		}
		if err != nil {
			return explainSilence(ctx, call, err)
		}
		r.Faults = append(r.Faults, kubernetesFaults(ctx, call, r)...)
		if call.JSON {
			err = json.NewEncoder(call.Term.Out).Encode(r)
		} else {
			err = r.write(call.Term)
		}
		return cmp.Or(err, r.failure(check), r.cannotBuild(pool))
	})
	c.Flags().BoolVar(&wait, "wait", false, "first wait until no change is under way and the farm takes builds")
	c.Flags().BoolVar(&check, "check", false, "end with 1 if the farm has any fault")
	c.Flags().StringVar(&pool, "can-build", "", "end with 1 unless this `POOL` can build now")
	return c
}

// askCluster fetches the cluster's status. It calls Info first, because that call makes the coordinator catch up with
// the leader.
func askCluster(ctx context.Context, f *client.Farm) (*ClusterReport, error) {
	info, err := f.Info(ctx)
	if err != nil {
		return nil, fmt.Errorf("asking for the cluster's keys: %w", refusal.Plain(err))
	}
	answer, err := f.Farm().Cluster(ctx, &gavelv1.ClusterRequest{Abilities: true, Unadmitted: true})
	if err != nil {
		return nil, fmt.Errorf("asking the coordinators: %w", refusal.Plain(err))
	}
	id := f.Cluster() // connect has checked that this cluster answers
	r := &ClusterReport{
		Cluster: hex.EncodeToString(id[:]), GroupKey: hex.EncodeToString(info.GroupKey),
		LogURL: info.LogUrl, Leader: answer.Leader, Term: answer.Term, Rules: max(info.Rules, uint32(build.RulesFirst)), Nodes: []clusterNodeReport{},
		Changing: changing(answer.Nodes), Warnings: warnings(answer),
	}
	r.addPools(info, answer.Abilities)
	if answer.Unadmitted != nil {
		r.Unadmitted = newUnadmittedReport(answer.Unadmitted)
	}
	for _, n := range answer.Nodes {
		r.Nodes = append(r.Nodes, clusterNodeReport{Name: n.Name, State: n.State, Index: n.Index, StateHash: hex.EncodeToString(n.StateHash), Standing: cmp.Or(n.Standing, "member"), Address: n.Address, StoreTrouble: n.StoreTrouble})
	}
	r.Faults, r.StatesDiffer = faults(answer)
	if r.keysHeld {
		r.Faults = append(r.Faults, display.KeysHeld)
	}
	if why := buildterms.OldRulesRefusal(build.Rules(r.Rules)); why != "" {
		r.Faults = append(r.Faults, why)
	}
	return r, nil
}

// addPools fills Pools and Decides, in the same order. A coordinator of an earlier release sends no abilities. Whether
// a pool can build is then reported as unknown, because its number of workers does not prove it.
func (r *ClusterReport) addPools(info *gavelv1.InfoResponse, abilities []*gavelv1.PoolAbility) {
	for _, p := range info.Pools {
		a := &gavelv1.PoolAbility{
			Pool: p.Name, CanBuild: display.AbilityUnknown, Domains: p.Domains, Suspended: p.Suspended,
			Why: info.Node + " runs an earlier release, which does not say it",
		}
		if at := slices.IndexFunc(abilities, func(a *gavelv1.PoolAbility) bool { return a.Pool == p.Name }); at >= 0 {
			a = abilities[at]
		} else if p.Closed {
			a.CanBuild = display.Closed
		}
		r.keysHeld = r.keysHeld || a.Why == display.KeysHeld
		counted := &gavelv1.Pool{Name: p.Name, Lane: p.Lane, Domain: p.Domain, Domains: a.Domains, Suspended: a.Suspended}
		r.Pools = append(r.Pools, display.AbilityOf(a))
		r.Decides = append(r.Decides, display.DecidesOf(counted))
	}
}

// cannotBuild returns the error of --can-build for the named pool. It returns nil if the pool can build, or if pool is
// empty.
func (r *ClusterReport) cannotBuild(pool string) error {
	if pool == "" {
		return nil
	}
	var names []string
	for _, a := range r.Pools {
		if a.Pool == pool && a.CanBuild == display.AbilityYes {
			return nil
		}
		if a.Pool == pool {
			return &cli.Exit{Code: client.ExitFailed, Err: errors.New(cli.Visible(a.Says))}
		}
		names = append(names, a.Pool)
	}
	return cli.Usage("there is no pool %q on this farm: the pools are %s", pool, cli.Visible(strings.Join(names, ", ")))
}

// failure returns an error with exit status 1 if the coordinators' states differ, or if check is set and the farm has a
// fault.
func (r *ClusterReport) failure(check bool) error {
	switch {
	case r.StatesDiffer:
		return &cli.Exit{Code: client.ExitFailed, Err: errors.New(`the coordinators' states differ. A coordinator that differs from the majority repairs itself; if there is no majority, see "States differ" in docs/guides/operating/TROUBLE.md`)}
	case check && len(r.Faults) > 0:
		return &cli.Exit{Code: client.ExitFailed, Err: errors.New("the farm has a fault: " + r.Faults[0])}
	}
	return nil
}

// leadership returns a sentence that names the Raft leader and its term. It notes if that leader does not answer,
// because followers keep naming a dead leader until they start an election.
func (r *ClusterReport) leadership() string {
	if slices.ContainsFunc(r.Nodes, func(n clusterNodeReport) bool { return n.Name == r.Leader && n.State == "unreachable" }) {
		return fmt.Sprintf("%s was elected in term %d and does not answer", r.Leader, r.Term)
	}
	return fmt.Sprintf("%s leads in term %d", cmp.Or(r.Leader, "nobody"), r.Term)
}

func (r *ClusterReport) write(term *cli.Terminal) error {
	term.Print("cluster %s", r.Cluster)
	if key := r.GroupKey; key != "" && cli.IsTerminal(term.Out) { // its 192 digits fit into no line
		term.Print("group key %.16s… (--json has all digits)", key)
	} else if key != "" {
		term.Print("group key %s", key)
	}
	if r.LogURL != "" {
		term.Print("log %s", r.LogURL)
	}
	term.Print("%s, rules %d", r.leadership(), r.Rules)
	t := ui.NewTable("coordinator", "state", "index", "hash", "standing", "address")
	t.Bare = true
	for _, n := range r.Nodes {
		state := ui.Cell{Text: n.State}
		if n.State == "unreachable" {
			state.Colour = cli.Red
		}
		t.Row(n.Name, state, ui.Cell{Text: fmt.Sprint("index ", n.Index), Shown: fmt.Sprint(n.Index)},
			ui.Cell{Text: fmt.Sprintf("%.16s", n.StateHash), Shown: fmt.Sprintf("%.8s", n.StateHash)}, n.Standing, n.Address)
	}
	err := t.Print(term)
	for _, fault := range r.Faults {
		term.Print("%s", term.Paint(cli.Red, fault))
	}
	for _, warning := range r.Warnings {
		term.Print("warning: %s", warning)
	}
	for i, a := range r.Pools {
		switch a.CanBuild {
		case display.AbilityNo:
			term.Print("%s", term.Paint(cli.Red, a.Says))
		case display.Waits, display.AbilityUnknown:
			term.Print("%s", term.Paint(cli.Yellow, a.Says))
		default:
			term.Print("%s", a.Says)
		}
		if !r.keysHeld && a.CanBuild != display.Closed && a.CanBuild != display.AbilityUnknown { // an earlier release also counts sick workers
			term.Print("%s", r.Decides[i].Says)
		}
	}
	if r.Unadmitted != nil {
		for _, line := range r.Unadmitted.lines {
			term.Print("%s", line)
		}
	}
	if r.Changing != "" {
		term.Print("under way: %s", r.Changing)
	}
	return err
}
