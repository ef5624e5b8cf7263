package consensus

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"reflect"
	"sync/atomic"
	"testing"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
)

type memoryDisk struct{ *raft.InmemStore }

func (memoryDisk) Close() error { return nil }

func TestEveryBitOfAnEntryIsChecked(t *testing.T) {
	plain := memoryDisk{raft.NewInmemStore()}
	disk, entry := checksummed{plain}, raft.Log{Index: 7, Term: 3, Data: []byte("a command")}
	for name, write := range map[string]Disk{"an earlier release": plain, "this one": disk} {
		var got raft.Log
		if err := errors.Join(write.StoreLog(new(entry)), disk.GetLog(7, &got)); err != nil || !reflect.DeepEqual(got, entry) {
			t.Fatalf("an entry of %s is read as %+v: %v", name, got, err)
		}
	}
	for bit := range 8 * len(entry.Data) {
		for name, flip := range map[string]func(*raft.Log){
			"data": func(l *raft.Log) { l.Data[bit/8] ^= 1 << (bit % 8) },
			"term": func(l *raft.Log) { l.Term ^= 1 << (bit % 64) },
			"type": func(l *raft.Log) { l.Type ^= 1 << (bit % 8) },
			"sum":  func(l *raft.Log) { l.Extensions[bit/8%4] ^= 1 << (bit % 8) },
		} {
			rotten := entry
			rotten.Data, rotten.Extensions = bytes.Clone(entry.Data), checksumOf(&entry)
			flip(&rotten)
			if err := errors.Join(plain.StoreLog(&rotten), disk.GetLog(7, new(raft.Log))); !errors.Is(err, errEntry) {
				t.Fatalf("bit %d of the %s: %v", bit, name, err)
			}
		}
	}
}

// rot flips a bit wherever a node's raft.db has these bytes.
func (c *cluster) rot(name string, text []byte) {
	c.t.Helper()
	path := filepath.Join(c.dir, name, "raft.db")
	raw, err := os.ReadFile(path)
	if err != nil || !bytes.Contains(raw, text) {
		c.t.Fatalf("%s lacks %x: %v", path, text, err)
	}
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		c.t.Fatal(err)
	}
	defer f.Close()
	for at := range raw {
		if bytes.HasPrefix(raw[at:], text) {
			if _, err := f.WriteAt([]byte{text[0] ^ 1}, int64(at)); err != nil {
				c.t.Fatal(err)
			}
		}
	}
}

// crash stops a node without the snapshot that an orderly stop takes.
func (c *cluster) crash(name string) {
	c.node(name).counted.commands.Store(0)
	c.stop(name)
}

// anyLeader is propose at whichever node leads.
func (c *cluster) anyLeader(n int) [][16]byte {
	leader, _ := c.leader(testContext(c.t))
	return c.propose(leader, n)
}

// A bit in raft.db once made a follower with another state, which went on voting.
func TestTheLeaderReplacesDamagedEntries(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	c.start()
	sent := c.anyLeader(5)
	for _, damage := range []func(name string){
		func(name string) { c.crash(name); c.rot(name, sent[2][:]) },
		func(name string) { c.crash(name); c.rot(name, sent[len(sent)-1][:]) },
		func(name string) { c.crash(name); c.rot(name, []byte(c.peers[0].RaftAddr)) }, // the first configuration
		func(name string) { c.stop(name); c.rot(name, sent[1][:]) },                   // a snapshot covers it
		func(name string) { c.stop(name); c.damage(name, 1); c.rot(name, sent[3][:]) },
	} {
		_, followers := c.leader(testContext(t))
		name := followers[0].config.Name
		c.holds(name, sent)
		if err := os.RemoveAll(filepath.Join(c.dir, name, "snapshots")); err != nil || os.Mkdir(filepath.Join(c.dir, name, "snapshots"), 0o755) != nil {
			t.Fatal(err)
		}
		damage(name)
		c.start(name)
		sent = append(sent, c.anyLeader(2)...)
		c.holds(name, sent)
		if n := c.node(name).Damages(); n != 1 {
			t.Fatalf("%d damages are counted", n)
		}
	}
}

// Two of three have confirmed commands, and one of them drops these as damaged. If it then voted for the
// third, the commands would be lost.
func TestDroppedEntriesStillCountInElections(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	c.start()
	_, followers := c.leader(testContext(t))
	short := followers[0].config.Name
	c.crash(short)
	sent := c.anyLeader(3)
	leader, followers := c.leader(testContext(t))
	whole, damaged := leader.config.Name, followers[0].config.Name
	c.holds(damaged, sent)
	term, last := leader.raft.CurrentTerm(), leader.raft.LastIndex()
	c.crash(whole)
	c.crash(damaged)
	c.rot(damaged, sent[0][:])
	c.start(damaged, short)

	h := header()
	h.ID, h.Addr = []byte(short), []byte(short)
	ask := &raft.RequestVoteRequest{RPCHeader: h, Term: term + 100, LastLogTerm: term, LastLogIndex: c.node(damaged).raft.LastIndex()}
	var answer raft.RequestVoteResponse
	err := c.node(short).gate.RequestVote(raft.ServerID(damaged), "", ask, &answer)
	if ask.LastLogIndex >= last || err == nil || err.Error() != errOwed.Error() {
		t.Errorf("a candidate with %d of %d entries gets %+v, %v", ask.LastLogIndex, last, answer, err)
	}
	c.stop(short) // so the next leader needs the damaged node's vote
	c.start(whole)
	c.holds(damaged, append(sent, c.anyLeader(1)...))
}

func TestANodeAloneKeepsItsDamagedLog(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	name := c.peers[0].Name
	c.start()
	sent := c.anyLeader(3)
	c.crash(name)
	c.rot(name, sent[1][:])
	if _, err := c.open(name); !errors.Is(err, errEntry) {
		t.Fatalf("it starts with %v", err)
	}
	stopped, err := OpenStopped(filepath.Join(c.dir, name))
	if err != nil {
		t.Fatal(err)
	}
	_, _, err = stopped.Replay(nil, func(uint64, []byte) {})
	if err = errors.Join(err, stopped.Close()); !errors.Is(err, errEntry) {
		t.Fatalf("a recovery reads the log with %v", err)
	}
	sent[1][0] ^= 1
	c.rot(name, sent[1][:]) // back again
	sent[1][0] ^= 1
	c.start()
	c.holds(name, sent)

	// While it runs its state is right, and a snapshot replaces the entry.
	c.rot(name, sent[1][:])
	st := c.node(name).store
	if err := st.damage(); !errors.Is(err, errEntry) {
		t.Fatalf("the scrub finds %v", err)
	}
	st.bolt.rotten <- struct{}{}
	for ctx := testContext(t); st.damage() != nil; {
		if err := anyOf(ctx, nil); err != nil {
			t.Fatal("no snapshot replaces the entry")
		}
	}
	c.crash(name)
	c.start()
	c.holds(name, sent)
}

// hangingDisk takes no entries while hangs is set, until thawed is closed.
type hangingDisk struct {
	Disk
	hangs  *atomic.Bool
	thawed chan struct{}
}

func (d hangingDisk) StoreLogs(logs []*raft.Log) error {
	if d.hangs.Load() {
		<-d.thawed
	}
	return d.Disk.StoreLogs(logs)
}

// A leader whose disk hung once kept the lead by its heartbeats, and nothing was decided.
func TestALeaderWhoseDiskHangsIsReplaced(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	hangs, thawed := make(map[string]*atomic.Bool), make(chan struct{})
	for _, p := range c.peers {
		own := new(atomic.Bool)
		hangs[p.Name], c.fsms[p.Name] = own, newFakeFSM()
		config := c.config(p.Name)
		config.OpenDisk = func(o raftboltdb.Options) (Disk, error) {
			d, err := openBolt(o)
			return hangingDisk{d, own, thawed}, err
		}
		n, err := Open(config)
		if err != nil {
			t.Fatal(err)
		}
		c.wires.mu.Lock()
		c.wires.nodes[p.Name] = n
		c.wires.mu.Unlock()
	}
	leader, followers := c.leader(testContext(t))
	hangs[leader.config.Name].Store(true)
	sent := func() [][16]byte {
		defer close(thawed)
		sent := c.propose(followers[0], 1)
		if leader.Leads() {
			t.Errorf("it still says that it leads: %+v", leader.Health())
		}
		return sent
	}()
	c.holds(leader.config.Name, sent)
}
