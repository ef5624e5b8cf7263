package up

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/kballard/go-shellquote"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"gavel/api"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/refusal"
	"gavel/cmd/gavel/cli"
	workercmd "gavel/cmd/gavel/worker"
	"gavel/coordinator"
	"gavel/coordinator/members"
	"gavel/internal/base/hostos"
	"gavel/internal/base/recoveryids"
	"gavel/internal/farmdir"
	"gavel/internal/farmdir/newfarm"
	"gavel/internal/logins"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
	"gavel/worker"
)

// proofTimeout is how long a coordinator gets to prove itself at a new address. It may still be starting.
const proofTimeout = 10 * time.Second

// follow tells a machine that has joined before where its farm is now. It takes an address only after a current
// coordinator of that farm has proved itself there. Running nodes read the new address by themselves.
func follow(ctx context.Context, term *cli.Terminal, dir farmdir.Dir, addresses []string) error {
	o, err := trustedFarm(dir)
	if err != nil {
		return cli.Refused(err)
	}
	for _, address := range addresses {
		info, err := api.InfoAt(ctx, address, o)
		if errors.Is(err, api.ErrNoCluster) {
			return refusal.NoFarm(fmt.Errorf("this machine keeps its addresses: %w", err))
		} else if err != nil {
			return cli.Refused(fmt.Errorf("this machine keeps its addresses, because it cannot trust the server at %s: %w", address, err))
		}
		if err := errors.Join(keepRecovery(dir, &o, info), tellCoordinator(ctx, term, dir, address, info), saveAddress(dir, address, info)); err != nil {
			return err
		}
		term.Say("%s of farm %x has proved itself at %s, and this machine follows it", info.Node, o.Cluster[:4], address)
	}
	return nil
}

// followFirst does follow, and reports whether gavel up goes on to start the machine. It does not if the machine already
// runs, or if the directory is that of gavel worker join. Other flags would then have no effect, so it refuses them.
func followFirst(ctx context.Context, c *cobra.Command, dir farmdir.Dir, addresses []string) (starts bool, err error) {
	runs, _ := hostos.Locked(dir.Node(farmdir.NodesLockName)) // without that file nothing runs
	starts = !runs && hasNodes(dir)
	c.Flags().Visit(func(f *pflag.Flag) {
		if !starts && !slices.Contains([]string{"farm", "dir", "join"}, f.Name) && c.InheritedFlags().Lookup(f.Name) == nil {
			err = cli.Usage("--%s counts only at a start, and this command would start nothing in %s: nothing was done. Leave it out, or stop a running machine first", f.Name, dir)
		}
	})
	if err != nil {
		return false, err
	}
	term := cli.NewTerminal(c)
	if err := follow(ctx, term, dir, addresses); err != nil || !runs {
		return starts, err
	}
	term.Say("this command has only saved the address, for the gavel up that already runs here. If that one is stopping, start the machine again with gavel up --farm %s", shellquote.Join(string(dir)))
	return false, nil
}

// keepRecovery writes the recovery of a farm that has proved itself into the machine's directory, if the machine has
// accepted it. A former coordinator there then stays down.
func keepRecovery(dir farmdir.Dir, o *api.Options, info *gavelv1.InfoResponse) error {
	for _, raw := range slices.Backward(info.RosterChanges) {
		var r build.Roster
		if wire.Decode(raw, &r) != nil || r.Recovery == nil {
			continue
		}
		if id := r.ID(o.Cluster); slices.Contains(o.Recoveries(), id) || id == o.Rosters.RecoveryID(o.Cluster) {
			return recoveryids.Accept(string(dir), id)
		}
	}
	return nil
}

// tellCoordinator gives this machine's coordinator the address of the peer that has answered there. It does so only if
// the peer's Raft answers at the same host, because a load balancer or a forwarded port is no address for a peer.
func tellCoordinator(ctx context.Context, term *cli.Terminal, dir farmdir.Dir, address string, info *gavelv1.InfoResponse) error {
	c, err := coordinator.LoadConfig(coordinatorConfig(dir))
	if err != nil || info.Node == c.Name || len(info.Coordinator) != len(build.ID{}) || address == info.PublicAddress || c.Superseded() != nil {
		return nil
	}
	book, err := members.OpenAddressBook(c.Dir)
	if err != nil {
		return err
	}
	peer := build.ID(info.Coordinator)
	k := members.Knowledge{Moves: book.Others(), Rosters: farmdir.Dir(c.Dir).Remembered()}
	if i := slices.IndexFunc(c.Peers, func(p coordinator.Peer) bool { return p.Name == info.Node }); i >= 0 {
		k.Configured = map[build.ID]build.Addresses{peer: {API: c.Peers[i].Address, Raft: c.Peers[i].RaftAddress}}
	}
	host := newfarm.HostOf(address)
	here, _ := leadsHere(ctx, host)
	own := cmp.Or(c.RaftListen, c.Addresses().Raft)
	for _, raft := range newfarm.RaftBeside(address, k.Addresses(peer).Raft) {
		_, port, _ := net.SplitHostPort(raft)
		if raft == own || here && net.ParseIP(newfarm.HostOf(own)).IsUnspecified() && strings.HasSuffix(own, ":"+port) {
			continue // this machine's own Raft would answer
		}
		if conn, err := (&net.Dialer{Timeout: askTimeout}).DialContext(ctx, "tcp", raft); err == nil {
			_ = conn.Close() // nothing was sent
			return book.Found(peer, build.Addresses{API: address, Raft: raft})
		}
	}
	term.Say("%s keeps its address of %s, whose Raft does not answer at %s", c.Name, info.Node, host)
	return nil
}

// workerConfigs returns the places of a worker's configuration: on a machine of gavel up, and after gavel worker join.
func workerConfigs(dir farmdir.Dir) []string {
	return []string{workerConfig(dir), dir.Node(workercmd.ConfigName)}
}

// trustedFarm returns options that accept only the current coordinators of the farm that the nodes in dir have joined.
func trustedFarm(dir farmdir.Dir) (api.Options, error) {
	o := api.Options{ReadGenesis: logins.ReadGenesis, Timeout: proofTimeout}
	dirs := []string{string(dir)}
	if exists(coordinatorConfig(dir)) {
		g, err := coordinator.LoadGenesis(dir.Genesis())
		if err != nil {
			return o, err
		}
		o.Cluster = g.Digest()
		o.NoProxy = true
		o.Rosters = farmdir.Dir(dir.Node(newfarm.MachineNode)).Remembered()
	}
	for _, path := range slices.DeleteFunc(workerConfigs(dir), func(path string) bool { return !exists(path) }) {
		c, err := worker.ReadConfig(path)
		if err == nil {
			o.Cluster, err = logins.ParseCluster(c.Cluster)
		}
		if err != nil {
			return o, err
		}
		if seen := farmdir.Dir(c.Dir).Remembered(); len(seen) > len(o.Rosters) || seen.RecoveryID(o.Cluster) != o.Rosters.RecoveryID(o.Cluster) && seen.LastRecovery() != nil {
			o.Rosters = seen
		}
		dirs = append(dirs, c.Dir)
	}
	if o.Cluster == (build.ID{}) {
		return o, fmt.Errorf("the directory %s has no machine that has joined a farm, so an address is not enough: give --join an invitation, or name the machine's directory with --farm", dir)
	}
	o.Recoveries = func() []build.ID { return recoveryids.Accepted(dirs...) }
	return o, nil
}

// saveAddress writes the address at which the coordinator of info has answered. The known addresses stay behind it,
// except the former IP addresses of a farm's only coordinator.
func saveAddress(dir farmdir.Dir, address string, info *gavelv1.InfoResponse) error {
	return editEndpoints(dir, func(known []string) []string {
		all := []string{address}
		more := slices.DeleteFunc(known, func(a string) bool {
			return len(info.Coordinators) == 1 && a != info.PublicAddress && net.ParseIP(newfarm.HostOf(a)) != nil
		})
		for _, m := range slices.Backward(info.Coordinators) {
			more = slices.Insert(more, 0, m.Address)
		}
		for _, a := range more {
			if a != "" && !slices.Contains(all, a) && len(all) < api.MaxEndpoints/2 {
				all = append(all, a)
			}
		}
		return all
	})
}

// editEndpoints changes the farm's addresses for the commands and the worker of this machine.
func editEndpoints(dir farmdir.Dir, edit func(known []string) []string) (err error) {
	for _, path := range append(workerConfigs(dir), dir.File()) {
		err = errors.Join(err, farmdir.EditEndpoints(path, edit))
	}
	return err
}
