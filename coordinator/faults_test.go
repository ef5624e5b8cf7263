package coordinator

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"gavel/api"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/coordinator/consensus"
	"gavel/internal/base/retry"
	"gavel/internal/testkit/longtest"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
)

// sickCluster is three nodes, of which the first has other surroundings.
func sickCluster(t *testing.T, first Surroundings) (c *cluster, open func(name string), sick gavelv1.FarmClient) {
	c = newCluster(t, 3)
	for i := range c.configs {
		ctx, cancel := context.WithCancel(context.Background())
		var running sync.WaitGroup
		in := first
		running.Go(func() {
			if err := Run(ctx, c.configs[i], in); err != nil {
				t.Errorf("node %d ended with %v", i, err)
			}
		})
		t.Cleanup(func() { cancel(); running.Wait() })
		first = Surroundings{}
	}
	for i := range c.configs {
		c.ready(i)
	}
	conn, err := grpc.NewClient(c.configs[0].self().Address, grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithPerRPCCredentials(api.NewCredentials(c.genesis.Digest(), api.AudienceFarm, commandKey{c.member})))
	check(t, err)
	t.Cleanup(func() { conn.Close() })
	return c, func(name string) {
		key := newKey(t, filepath.Join(t.TempDir(), name))
		client, err := api.Dial(t.Context(), api.Options{Endpoints: c.endpoints()[1:], Signer: commandKey{key}, Timeout: 2 * time.Minute})
		check(t, err)
		defer client.Close()
		_, err = client.Do(t.Context(), build.TypeOpen, &build.Open{Key: key.Public, Name: name})
		check(t, err)
	}, gavelv1.NewFarmClient(conn)
}

func eventually(t *testing.T, what string, holds func() bool) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), longtest.Timeout(time.Minute))
	defer cancel()
	for !holds() {
		if !retry.Pause(ctx, 50*time.Millisecond) {
			t.Fatalf("waited in vain until %s", what)
		}
	}
}

// fullDisk takes no entries while full is set.
type fullDisk struct {
	consensus.Disk
	full *atomic.Bool
}

func (d fullDisk) StoreLogs(logs []*raft.Log) error {
	if d.full.Load() {
		return syscall.ENOSPC
	}
	return d.Disk.StoreLogs(logs)
}

// Workers once stayed with a coordinator that could not write, got no assignments, and turned absent.
func TestANodeThatCannotWriteTurnsClientsAway(t *testing.T) {
	t.Parallel()
	var full atomic.Bool
	c, open, sick := sickCluster(t, Surroundings{OpenDisk: func(o raftboltdb.Options) (consensus.Disk, error) {
		d, err := raftboltdb.New(o)
		return fullDisk{d, &full}, err
	}})
	var work grpc.ServerStreamingClient[gavelv1.Assignments]
	eventually(t, "a stream is open", func() bool {
		var err error
		if work, err = sick.Work(t.Context(), &gavelv1.WorkRequest{}); err == nil {
			_, err = work.Recv()
		}
		return err == nil
	})
	full.Store(true)
	open("meanwhile")
	eventually(t, "reads are refused with the cause", func() bool {
		_, err := sick.Accounts(t.Context(), &gavelv1.AccountsRequest{})
		return err != nil && strings.Contains(err.Error(), "no space left on device")
	})
	for err := error(nil); err == nil; { // it would wait for ever on a stream that goes on
		_, err = work.Recv()
	}
	eventually(t, "the status names the cause", func() bool {
		view, err := sick.Cluster(t.Context(), &gavelv1.ClusterRequest{})
		return err == nil && strings.Contains(strings.Join(view.Nodes[0].Faults, ""), "turns clients away")
	})
	full.Store(false)
	c.ready(0)
}

func TestANodeWithAnotherStateTakesThatOfTheOthers(t *testing.T) {
	t.Parallel()
	var state atomic.Pointer[raftfsm.FSM]
	c, open, sick := sickCluster(t, Surroundings{Applied: func(fsm *raftfsm.FSM, _ raftfsm.Applied) { state.Store(fsm) }})
	open("before")
	wrong := state.Load()
	index, _ := wrong.Applied()
	wrong.Apply(index, []byte("an entry that the others never had"))
	open("after")
	eventually(t, "the node has started again", func() bool { return state.Load() != wrong })
	open("later")
	eventually(t, "all have one state", func() bool {
		view, err := sick.Cluster(t.Context(), &gavelv1.ClusterRequest{})
		for _, n := range view.GetNodes() {
			if len(n.Faults) > 0 || n.StateDiffers || string(n.StateHash) != string(view.Nodes[0].StateHash) {
				return false
			}
		}
		return err == nil
	})
	for i, config := range c.configs {
		if kept := exists(filepath.Join(config.Dir, "damaged", "evidence.db")); kept != (i == 0) || exists(config.wrongStateMarker()) {
			t.Errorf("node %d has set its state aside: %v", i, kept)
		}
	}
}

func TestANodeAloneNeverDiscardsItsState(t *testing.T) {
	c := newCluster(t, 1)
	c.start(0)
	c.ready(0)
	c.stops[0]()
	config := c.configs[0]
	check(t, os.WriteFile(config.wrongStateMarker(), nil, 0o600))
	if err := Run(t.Context(), config, Surroundings{}); err == nil || !strings.Contains(err.Error(), "no other coordinator") || exists(filepath.Join(config.Dir, "damaged")) {
		t.Errorf("it ends with %v", err)
	}
}
