package up

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/invitation"
	"gavel/cmd/gavel/cli"
	"gavel/internal/base/retry"
	"gavel/internal/display/words"
	"gavel/internal/farmdir"
	"gavel/internal/farmdir/newfarm"
	"gavel/internal/protocol/buildsize"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

const (
	// lineLife is how long a printed line is valid. It leaves time to install gavel on the other machines.
	lineLife = 24 * time.Hour
	// newcomersPause is the interval at which the first machine asks who has joined.
	newcomersPause = 250 * time.Millisecond
	// ownerName is the operator of all workers of a private farm.
	ownerName = "owner"
)

// newcomers invites the other machines of a new farm, and reports their arrival. It stores no invitation: each start
// makes new ones for the machines that are still missing.
type newcomers struct {
	farmSize
	again bool // an earlier start has printed lines that still work
	dir   farmdir.Dir
	term  *cli.Terminal
	admin *client.Farm
	seen  map[string]bool // the nodes that were reported, by role and name
	taken map[string]bool // the operators that have a worker or a line
}

// expectOthers returns nil unless this machine has founded a farm that still lacks machines.
func (m *machine) expectOthers(ctx context.Context) (*newcomers, error) {
	key := m.Dir.Key(farmdir.KeyAdmin)
	if m.record.Awaited == nil || len(m.Nodes) == 0 || !exists(key) {
		return nil, nil
	}
	if err := m.AwaitNode(ctx, m.Nodes[0]); err != nil {
		return nil, err
	}
	admin, err := client.ConnectKey(ctx, string(m.Dir), key)
	if err != nil {
		m.term.Say("warning: gavel up invites no more machines, because the admin's key does not work: %v", err)
		return nil, nil
	}
	return &newcomers{farmSize: *m.record.Awaited, again: !m.founded && !m.record.Moved, dir: m.Dir, term: m.term, admin: admin, seen: map[string]bool{}, taken: map[string]bool{}}, nil
}

func (n *newcomers) close() { n.admin.Close() }

// inviteWorker returns an invitation that is good once. With prices each worker gets an operator of its own, because
// workers of one operator never validate each other.
func (n *newcomers) inviteWorker(ctx context.Context) (*invitation.Invitation, error) {
	operator := ownerName
	for i := 1; !n.Private && (operator == ownerName || n.taken[operator]); i++ {
		operator = fmt.Sprint("operator-", i)
	}
	n.taken[operator] = true
	return n.admin.Invite(ctx, &client.Invite{Role: escrow.Worker, Operator: operator, Life: lineLife})
}

// census is who has joined.
type census struct {
	coordinators []*gavelv1.NodeStatus // also those that do not count yet
	members      int                   // of coordinators
	workers      []*gavelv1.Worker
	pool         *gavelv1.Pool
	rules        build.Rules
	takesBuilds  bool
	ability      *gavelv1.PoolAbility // of pool, as gavel cluster status shows it
}

func (n *newcomers) count(ctx context.Context) (*census, error) {
	nodes, err := n.admin.Farm().Cluster(ctx, &gavelv1.ClusterRequest{Abilities: true})
	if err != nil {
		return nil, err
	}
	workers, err := n.admin.Farm().Workers(ctx, &gavelv1.WorkersRequest{})
	if err != nil {
		return nil, err
	}
	info, err := n.admin.Farm().Info(ctx, &gavelv1.InfoRequest{}) // last, so that the pool has all these workers
	if err != nil {
		return nil, err
	}
	c := &census{coordinators: nodes.Nodes, workers: workers.Workers, pool: firstPool(info.Pools), rules: build.Rules(info.Rules), takesBuilds: info.Ready}
	c.ability = &gavelv1.PoolAbility{Pool: newfarm.PoolName}
	for _, a := range nodes.Abilities {
		if a.Pool == newfarm.PoolName {
			c.ability = a
		}
	}
	for _, node := range c.coordinators {
		if isMember(node) {
			c.members++
		}
	}
	return c, nil
}

func isMember(n *gavelv1.NodeStatus) bool { return n.Standing == raftfsm.StandingMember.String() }

// await prints a line for each missing machine, and returns when all have joined and the farm can build. It calls ready
// once the farm can build, or a private farm is complete.
func (n *newcomers) await(ctx context.Context, ready func()) error {
	c, err := n.count(ctx)
	if err != nil {
		return err
	}
	n.announce(c)
	n.sayKeys()
	if err := n.printLines(ctx, c); err != nil {
		return err
	}
	if err := n.sayMarketSteps(ctx); err != nil {
		return err
	}
	expiry := time.Now().Add(lineLife)
	sayComplete := sync.OnceFunc(func() {
		n.term.Say("all %d machines have joined. From now on a plain gavel up starts each of them", n.Machines)
	})
	builds, said := false, ""
	for {
		if !builds && c.canBuild() {
			n.sayReady(c)
			ready()
			builds = true
		}
		complete := c.members >= n.Coordinators && len(c.workers) >= n.workers()
		if complete {
			sayComplete()
		}
		if builds && complete {
			return nil
		}
		if lacks := n.lacks(c); !builds && lacks != said {
			n.term.Say("the farm cannot build yet: %s", cli.Visible(lacks))
			said = lacks
		}
		if complete && n.Private && c.takesBuilds { // its owner has no further line to type, and some builds may work
			ready()
		}
		if !complete && time.Now().After(expiry) {
			return fmt.Errorf("its lines have expired after %s", words.Lasting(lineLife))
		}
		if !retry.Pause(ctx, newcomersPause) {
			return ctx.Err()
		}
		if now, err := n.count(ctx); err == nil { // the farm does not answer while it elects a leader
			c = now
			n.announce(c)
		}
	}
}

// announce reports the nodes that have joined since its last call. The first call only takes note of them.
func (n *newcomers) announce(c *census) {
	first := len(n.seen) == 0
	isNew := func(role, name string) bool {
		known := n.seen[role+" "+name]
		n.seen[role+" "+name] = true
		return !known && !first
	}
	for _, node := range c.coordinators {
		if !isMember(node) || !isNew("coordinator", node.Name) {
			continue
		}
		n.term.Say("coordinator %s has joined at %s", node.Name, node.Address)
		if c.members == 2 {
			n.term.Say("warning: two coordinators are less safe than one. Until the third has joined, the farm stops if either fails")
		}
	}
	for _, w := range c.workers {
		n.taken[w.Operator] = true
		if isNew("worker", w.Name) {
			n.term.Say("worker %s has joined", w.Name)
		}
	}
}

// printLines prints the command for each machine that is missing, after a comment that says what it makes.
func (n *newcomers) printLines(ctx context.Context, c *census) error {
	coordinators, workers := n.Coordinators-len(c.coordinators), n.workers()-len(c.workers)
	if coordinators > 0 || workers > 0 {
		n.term.Say("run one of these lines on each other machine within %s. Each is good once, so keep it secret until then", words.Lasting(lineLife))
		if n.again {
			n.term.Say("the unused lines of an earlier start work too, until they expire. gavel cluster invite --revoke ends an invitation")
		}
	}
	if workers > 0 && !n.Private {
		n.term.Say("a seller may add her price of a core-second and her stake to her line. The defaults are: --rate %s --stake %s", buildsize.DefaultRate, defaultStake)
		if limit := escrow.Credits(c.pool.GetSpotRate()); limit > 0 {
			n.term.Say("a seller whose rate is above %s gets no work, because the farm pays validators only that much", limit)
		}
	}
	for coordinators > 0 || workers > 0 {
		var makes, texts []string
		if coordinators > 0 {
			v, err := n.admin.Invite(ctx, &client.Invite{Role: escrow.Coordinator, Life: lineLife})
			if err != nil {
				return err
			}
			makes, texts = []string{"a coordinator, which the farm trusts"}, []string{v.Text()}
			coordinators--
		}
		if workers > 0 && (n.Private || texts == nil) {
			v, err := n.inviteWorker(ctx)
			if err != nil {
				return err
			}
			makes, texts = append(makes, n.describeWorker(v)), append(texts, v.Text())
			workers--
		}
		// The terminal's own functions would hide the invitations.
		if _, err := fmt.Fprintf(n.term.Out, "# %s:\n%s %s\n", strings.Join(makes, ", and "), invitation.UpCommand, strings.Join(texts, ",")); err != nil {
			return err
		}
	}
	return nil
}

func (n *newcomers) describeWorker(v *invitation.Invitation) string {
	if n.Private {
		return "a worker"
	}
	return "a worker of " + v.Operator + ", who must control no other"
}
