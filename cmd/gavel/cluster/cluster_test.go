//go:build linux

package cluster

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/farmdir"
	"gavel/internal/farmdir/newfarm"
	"gavel/raftfsm/build"
)

func run(t *testing.T, c *cobra.Command, args ...string) (string, error) {
	var out bytes.Buffer
	c.SetOut(&out)
	c.SetErr(io.Discard)
	c.SetArgs(args)
	err := c.ExecuteContext(t.Context())
	return out.String(), err
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestKeysAreNeitherReplacedNorGivenANewLog(t *testing.T) {
	m := newfarm.Machine{Dir: farmdir.Dir(t.TempDir())}
	found := func(name string) error {
		_, err := run(t, initCommand(), "--dir", string(m.Dir), "--listen", "127.0.0.1:0", "--name", name)
		return err
	}
	if found(newfarm.RequesterName) == nil {
		t.Fatal("a coordinator has the requester's name")
	}
	check(t, found("first")) // in what the failed run has left
	for _, lost := range []string{"nothing", "coordinator.json", "coordinator"} {
		check(t, os.RemoveAll(m.Dir.Node(lost)))
		if err := found("first"); !strings.Contains(fmt.Sprint(err), "exists already") {
			t.Errorf("init after the loss of %s: %v", lost, err)
		}
	}
	if _, _, err := m.Keys(t.Context()); !strings.Contains(fmt.Sprint(err), "vote twice") {
		t.Errorf("keys without their log: %v", err)
	}
}

// A mistyped service became a directory, and the error about a broken invitation showed its secret half.
func TestMistypedLinesAreRefused(t *testing.T) {
	for _, store := range []string{"s3:/bucket", "127.0.0.1:9092", "~/blobs", "init.go"} {
		_, err := run(t, initCommand(), "--dir", t.TempDir(), "--listen", "127.0.0.1:0", "--store", store)
		if !strings.HasPrefix(fmt.Sprint(err), "--store: ") {
			t.Errorf("--store %s: %v", store, err)
		}
	}
	if _, err := run(t, joinCommand(), "gavelinvite1_AAAA", "BBBB"); !strings.Contains(fmt.Sprint(err), "not intact") {
		t.Errorf("an invitation in two words: %v", err)
	}
}

func TestProvisionalAnswersNeedAPrivateFarm(t *testing.T) {
	for _, flag := range []string{"--early", "--direct"} {
		_, err := run(t, initCommand(), "--dir", t.TempDir(), "--listen", "127.0.0.1:0", flag)
		if !strings.HasPrefix(fmt.Sprint(err), flag+" needs --private") {
			t.Errorf("%s: %v", flag, err)
		}
	}
}

// viewOf reads nodes as "NAME STANDING STATE, …".
func viewOf(text string) *clusterView {
	v := &clusterView{info: &gavelv1.InfoResponse{Rules: uint32(build.RulesOperated), Leader: "a", Ready: true}}
	for node := range strings.SplitSeq(text, ",") {
		f := strings.Fields(node)
		v.nodes = append(v.nodes, &gavelv1.NodeStatus{Id: make([]byte, 32), Name: f[0], Standing: f[1], State: f[2], Votes: f[1] == "member"})
	}
	return v
}

func TestANewcomersAddressMustReachTheMembers(t *testing.T) {
	for _, c := range []struct{ member, newcomer, says string }{
		{"127.0.0.1:7300", "127.0.0.1:7301", ""},
		{"192.0.2.1:7300", "192.0.2.2:7300", ""},
		{"192.0.2.1:7300", "127.0.0.1:7300", "other machines cannot reach"},
		{"192.0.2.1:7300", "192.0.2.1:7300", "already the address"},
	} {
		info := &gavelv1.InfoResponse{Coordinators: []*gavelv1.Coordinator{{Id: []byte{1}, Name: "first", Address: c.member}}}
		err := checkAddress(info, build.ID{2}, c.newcomer)
		if (err == nil) != (c.says == "") || err != nil && !strings.Contains(err.Error(), c.says) {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

func TestWhoCanBeRemoved(t *testing.T) {
	for nodes, want := range map[string]string{
		"a member leader, b member unreachable, c member follower":    "member <nil>",
		"a member leader, b member follower, c member unreachable":    "do not answer: c",
		"a member leader, b leaving follower, b candidate follower":   "candidate <nil>",
		"a member leader, b member follower, c candidate unreachable": "member <nil>",
		"a member leader": "the farm has a",
	} {
		who, err := viewOf(nodes).removable("b")
		if got := fmt.Sprintln(who.GetStanding(), err); !strings.Contains(got, want) {
			t.Errorf("%s: %s, want %s", nodes, got, want)
		}
	}
}

// A leader that has just lost its majority still says that it leads, and status --wait believed it.
func TestWhatIsWaitedFor(t *testing.T) {
	for nodes, waits := range map[string]bool{
		"a member leader, b member unreachable":                    true,
		"a member leader, b member unreachable, c member follower": false,
		"a member leader, b candidate unreachable":                 true,
		"a member leader, b leaving unreachable":                   false,
		"a member follower, b member follower":                     true,
	} {
		if what := viewOf(nodes).pending(); (what != "") != waits {
			t.Errorf("%s: %q", nodes, what)
		}
	}
}

// Two removals in a row could take both copies of a blob that the third member had missed.
func TestRemovalWaitsForCopies(t *testing.T) {
	for nodes, waits := range map[string]bool{ // the last one is to be removed
		"behind member leader, b member follower":                       true,
		"behind member leader, b member unreachable":                    false,
		"behind member leader, broken member follower":                  false,
		"behind member leader, b candidate follower":                    false,
		"a member leader, behind member follower":                       false,
		"a member leader, behind candidate follower, b member follower": false,
	} {
		v := viewOf(nodes)
		for _, n := range v.nodes {
			n.StoreBehind = n.Name == "behind"
			if n.Name == "broken" {
				n.StoreTrouble = "its disk is gone"
			}
		}
		if what := v.copiesFrom(v.nodes[len(v.nodes)-1]); (what != "") != waits {
			t.Errorf("%s: %q", nodes, what)
		}
	}
}
