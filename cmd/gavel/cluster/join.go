//go:build linux

package cluster

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"github.com/spf13/cobra"

	"gavel/api/client"
	"gavel/api/farmtls"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/invitation"
	"gavel/api/refusal"
	"gavel/api/seal"
	"gavel/cas/remote"
	"gavel/cmd/gavel/cli"
	"gavel/coordinator"
	"gavel/coordinator/members"
	"gavel/internal/base/recoveryids"
	"gavel/internal/farmdir"
	"gavel/internal/farmdir/newfarm"
	"gavel/internal/logins"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/verify/dossier"
	"gavel/verify/keys"
)

// joinCommand returns the command gavel cluster join.
func joinCommand() *cobra.Command {
	var n newcomer
	c := &cobra.Command{
		Use:   "join INVITATION",
		Short: "make this machine a coordinator of a farm",
		Long: `Makes this machine a coordinator of a farm. The farm's admin gets the whole line
from gavel cluster invite.

  gavel cluster join INVITATION --farm farm --listen 192.0.2.2:7300
  gavel coordinator --config farm/coordinator.json
  gavel cluster status --farm farm --wait

The first command makes the coordinator's keys, joins, writes coordinator.json
and exits. It talks only to the farm whose id is in the invitation. If it was
interrupted, run it again. It never changes a coordinator.json that exists.

The coordinator counts once it runs and has copied the logs and the blobs. Builds
go on meanwhile. The other coordinators must reach the port of --listen, and the
port 101 above it, for Raft.

The coordinator follows the farm's retention. Its flags can only lengthen that.`,
		Args: cli.WantsInvitation,
		RunE: cli.Action(func(ctx context.Context, c *cobra.Command, args []string) (err error) {
			if n.invited, err = invitation.Parse(args[0], escrow.Coordinator); err != nil {
				return cli.Refused(err)
			}
			if err := cli.CheckName("a coordinator", n.Name); err != nil && n.Name != "" {
				return err
			}
			term := cli.NewTerminal(c)
			if err := n.join(ctx, term); err != nil {
				return err
			}
			sayStart(term, &n.Machine)
			return nil
		}),
	}
	machineFlags(c, &n.Machine)
	c.Flags().StringVar(&n.Name, "name", "", "the coordinator's `NAME` (default: coordinator- and a part of its key's id)")
	return c
}

// Join does what gavel cluster join does, for a caller that then starts the coordinator.
func Join(ctx context.Context, term *cli.Terminal, m newfarm.Machine, v *invitation.Invitation) error {
	n := newcomer{Machine: m, invited: v}
	return n.join(ctx, term)
}

// newcomer is a coordinator that is joining a cluster.
type newcomer struct {
	newfarm.Machine
	invited *invitation.Invitation
	key     *keys.Signer
	sealKey *seal.PrivateKey
	config  *coordinator.Config
	routes  []route
}

// join makes this machine a coordinator of the farm that invited it. It writes the keys before it sends them to the
// farm, and writes the configuration last, so that a second run can continue an interrupted one.
func (n *newcomer) join(ctx context.Context, term *cli.Terminal) error {
	before, err := n.prepare(ctx)
	if err != nil {
		return err
	}
	f, err := client.ConnectAt(ctx, &logins.Place{Addresses: n.invited.Addresses, Cluster: n.invited.Cluster, Recoveries: [][32]byte{n.invited.Recovery}, NoProxy: true}, n.Dir.Key(newfarm.MachineNode))
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Info(ctx)
	if err != nil {
		return refusal.Plain(err)
	}
	if !before {
		n.routes = n.findRoutes(ctx)
		if err := n.advertiseOnRoute(); err != nil {
			return err
		}
	}
	name, at, public := n.config.Name, n.config.Addresses(), n.sealKey.Public()
	if err := checkAddress(info, n.key.ID, at.API); err != nil {
		return cli.Refused(err)
	}
	if _, err := f.Do(ctx, build.TypeJoin, &build.Join{Key: n.key.Public, SealKey: public[:], Name: name, Addresses: at, Invitation: n.invited.Proof(n.key.ID)}); err != nil {
		return cli.NotDone("the coordinator has not joined", err)
	}
	if before {
		term.Say("%s has joined before, and its configuration stays as it is. To change the store, edit %s. Another coordinator needs another --farm", name, n.ConfigFile())
	} else {
		if err := n.writeStartFiles(ctx, f, info); err != nil {
			return fmt.Errorf("%s has joined, but its configuration could not be written: %w. Run this command again", name, refusal.Plain(err))
		}
		term.Say("%s has joined farm %x at %s. It counts once it runs and has caught up", name, n.invited.Cluster[:4], at.API)
		if len(info.Coordinators) == 1 {
			term.Say("warning: two coordinators are less safe than one. Until a third has joined, the farm stops if either fails")
		}
	}
	return nil
}

// prepare loads or creates the newcomer's keys and configuration. It reports whether an earlier run has already
// completed the join.
func (n *newcomer) prepare(ctx context.Context) (before bool, err error) {
	if err := n.CheckFormat(); err != nil {
		return false, err
	}
	if g, err := coordinator.LoadGenesis(n.Dir.Genesis()); err == nil && g.Digest() != n.invited.Cluster {
		return false, cli.Refused(fmt.Errorf("%s belongs to another farm: nothing was done. Name another directory with --farm", n.Dir))
	}
	old, err := coordinator.LoadConfig(n.ConfigFile())
	n.config, before = &old, err == nil
	if errors.Is(err, fs.ErrNotExist) {
		n.config, err = n.Config()
	}
	if err == nil {
		n.key, n.sealKey, err = n.Keys(ctx)
	}
	if err == nil && !before {
		name := cmp.Or(n.Name, fmt.Sprintf("coordinator-%x", n.key.ID[:3]))
		n.config.Name, n.config.Peers[0].Name = name, name
	}
	return before, err
}

// checkAddress returns an error if the other coordinators could not reach a new coordinator at address: if one of them
// already has it, or if it is a loopback address and theirs are not.
func checkAddress(info *gavelv1.InfoResponse, self build.ID, address string) error {
	for _, m := range info.Coordinators {
		switch {
		case bytes.Equal(m.Id, self[:]) || m.Address == "":
		case m.Address == address:
			return fmt.Errorf("%s is already the address of coordinator %s: nothing was sent. If this machine replaces that coordinator, run gavel cluster remove %s first", address, m.Name, m.Name)
		case farmtls.Loopback(address) && !farmtls.Loopback(m.Address):
			return fmt.Errorf("other machines cannot reach %s: nothing was sent. Give this machine's address with --listen", address)
		}
	}
	return nil
}

// writeStartFiles fetches and writes the files that a new coordinator needs for its first start, such as the genesis and the
// cluster keys. It writes the configuration last.
func (n *newcomer) writeStartFiles(ctx context.Context, f *client.Farm, info *gavelv1.InfoResponse) error {
	g, err := dossier.ReadGenesis(info.Genesis)
	if err != nil {
		return err
	}
	if g.Digest() != n.invited.Cluster {
		return errors.New("the genesis that the farm sent belongs to a different cluster than the invitation")
	}
	welcome, err := gavelv1.NewMembershipClient(f.CASConn()).Welcome(ctx, &gavelv1.WelcomeRequest{})
	if err != nil {
		return err
	}
	if n.invited.Recovery != (build.ID{}) { // the client has checked the chain, and Take refuses a recovery
		if err := errors.Join(members.WriteChain(n.Dir.Node(newfarm.MachineNode), f.Rosters()), recoveryids.Accept(string(n.Dir), n.invited.Recovery)); err != nil {
			return err
		}
	}
	chain, err := members.OpenChain(n.Dir.Node(newfarm.MachineNode), g)
	if err != nil {
		return err
	}
	if n.Store == "" && remote.Is(welcome.Store) {
		n.config.Store = welcome.Store
	}
	n.config.LocalEarly, n.config.LocalDirect = welcome.Early, welcome.Direct
	for _, p := range welcome.Founders {
		n.config.Peers = append(n.config.Peers, n.onRoute(coordinator.Peer{Name: p.Name, Address: p.Address, RaftAddress: p.RaftAddress}))
	}
	public, err := filepath.Abs(n.Dir.Key(farmdir.KeyCluster) + keys.PublicSuffix)
	if err := errors.Join(err,
		farmdir.WriteFile(n.Dir.Genesis(), info.Genesis, 0o644),
		chain.Take(welcome.Rosters),
		n.saveClusterKeys(welcome.ClusterKeys),
		farmdir.WriteFile(public, keys.PEM(info.ClusterPublicKey), 0o644),
		farmdir.WriteJSON(n.Dir.File(), &farmdir.File{Endpoints: n.invited.Addresses, ClusterKey: public}),
	); err != nil {
		return err
	}
	return farmdir.WriteJSON(n.ConfigFile(), n.config)
}

// saveClusterKeys decrypts the cluster's current key, and its next key if there is one. It stores them and records
// their locations in the configuration.
func (n *newcomer) saveClusterKeys(sealed [][]byte) error {
	names, refs := []string{farmdir.KeyCluster, farmdir.KeyClusterNext}, []*string{&n.config.ClusterKey, &n.config.NextClusterKey}
	if len(sealed) == 0 || len(sealed) > len(names) {
		return fmt.Errorf("the farm sent %d cluster keys, want 1 or 2", len(sealed))
	}
	for i := range sealed {
		key, err := seal.OpenClusterKey(n.sealKey, n.invited.Cluster, n.key.ID, sealed[i])
		if err != nil {
			return fmt.Errorf("decrypting the cluster key: %w", err)
		}
		if bytes.Contains(key, []byte("://")) && !bytes.Contains(key, []byte("-----BEGIN")) {
			*refs[i] = string(key)
			continue
		}
		*refs[i] = farmdir.Dir("").Key(names[i])
		if err := farmdir.WriteFile(n.Dir.Key(names[i]), key, 0o600); err != nil {
			return err
		}
	}
	return nil
}
