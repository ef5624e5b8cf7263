//go:build linux

package up

import (
	"context"
	"errors"
	"io"
	"net"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"

	"gavel/api"
	"gavel/api/client"
	"gavel/api/invitation"
	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/cluster"
	"gavel/coordinator"
	"gavel/coordinator/members"
	"gavel/internal/base/recoveryids"
	"gavel/internal/base/retry"
	"gavel/internal/farmdir"
	"gavel/internal/farmdir/newfarm"
	"gavel/internal/testkit/longtest"
	"gavel/internal/testkit/machineneeds"
	"gavel/raftfsm/escrow"
)

// movable is a machine whose coordinator runs in this process, on an address of 127.0.0.0/8.
type movable struct {
	machine
	t     *testing.T
	stop  func()
	ended chan error
	said  chan string
}

func newMovable(t *testing.T, host string) *movable {
	m := &movable{t: t, said: make(chan string, 100)}
	m.Dir = farmdir.Dir(t.TempDir())
	m.Say = t.Logf
	m.term = &cli.Terminal{Out: t.Output(), Err: t.Output()}
	m.record = &machineRecord{}
	m.own = newfarm.Machine{Dir: m.Dir, Listen: host + ":0"}
	return m
}

func (m *movable) must(err error) {
	m.t.Helper()
	if err != nil {
		m.t.Fatal(err)
	}
}

func (m *movable) config() *coordinator.Config {
	c, err := coordinator.LoadConfig(coordinatorConfig(m.Dir))
	m.must(err)
	return &c
}

func (m *movable) start() {
	c := m.config()
	c.Host.Say = func(sentence string) { m.said <- sentence }
	ctx, cancel := context.WithTimeout(m.t.Context(), longtest.Timeout(3*time.Minute))
	ended := make(chan error, 1)
	go func() {
		defer close(ended)
		ended <- coordinator.Run(ctx, *c, coordinator.Surroundings{})
	}()
	m.ended = ended
	m.stop = func() {
		cancel()
		for range ended {
		}
	}
	m.t.Cleanup(m.stop)
}

func (m *movable) move(host string) {
	m.stop()
	m.asked.advertise = host
	m.must(m.settleAddress(m.t.Context(), host))
	m.start()
}

func (m *movable) copied() *movable {
	twin := newMovable(m.t, "")
	m.must(exec.Command("cp", "-a", string(m.Dir)+"/.", string(twin.Dir)).Run())
	return twin
}

func (m *movable) awaitSentence(part string) {
	m.t.Helper()
	for late := time.After(longtest.Timeout(30 * time.Second)); ; {
		select {
		case sentence := <-m.said:
			if strings.Contains(sentence, part) {
				return
			}
		case <-late:
			m.t.Fatalf("the coordinator does not say %q", part)
		}
	}
}

// awaitFarm waits until each of the machines has a leader, and knows three members and the addresses of the machines.
func awaitFarm(machines ...*movable) {
	for _, m := range machines {
		m.t.Helper()
		ctx, cancel := context.WithTimeout(m.t.Context(), longtest.Timeout(40*time.Second))
		defer cancel()
		for !m.sees(ctx, machines) {
			if !retry.Pause(ctx, 100*time.Millisecond) {
				m.t.Fatalf("the coordinator at %s does not see the whole farm", m.config().Addresses().API)
			}
		}
	}
}

func (m *movable) sees(ctx context.Context, machines []*movable) bool {
	o, err := trustedFarm(m.Dir)
	m.must(err)
	info, _ := api.InfoAt(ctx, m.config().Addresses().API, o)
	at := map[string]string{}
	for _, c := range info.GetCoordinators() {
		at[c.Name] = c.Address
	}
	for _, other := range machines {
		if c := other.config(); at[c.Name] != c.Addresses().API {
			return false
		}
	}
	return info.Ready && len(at) == 3
}

func foundMovable(t *testing.T, host string) *movable {
	m := newMovable(t, host)
	m.own.Name = newfarm.CoordinatorName(1)
	_, err := m.own.Found(t.Context(), true)
	m.must(err)
	m.start()
	return m
}

func (m *movable) invite() *invitation.Invitation {
	admin, err := client.ConnectAdmin(m.t.Context(), string(m.Dir), "")
	m.must(err)
	defer admin.Close()
	v, err := admin.Invite(m.t.Context(), &client.Invite{Role: escrow.Coordinator, Life: time.Hour})
	m.must(err)
	return v
}

// A coordinator could get a new address only by being replaced.
func TestThreeCoordinatorsSurviveNewAddresses(t *testing.T) {
	longtest.Slow(t)
	t.Setenv("XDG_DATA_HOME", t.TempDir())
	one, two, three := foundMovable(t, "127.0.0.11"), newMovable(t, "127.0.0.12"), newMovable(t, "127.0.0.13")
	for _, m := range []*movable{two, three} {
		m.must(cluster.Join(t.Context(), m.term, m.own, one.invite()))
		m.start()
	}
	awaitFarm(one, two, three)

	t.Log("a copy does not start beside the original")
	one.stop()
	oldCopy := one.copied()
	one.start()
	awaitFarm(one, two, three)
	oldCopy.asked.advertise = "127.0.0.99"
	if err := oldCopy.settleAddress(t.Context(), "127.0.0.99"); err == nil || !strings.Contains(err.Error(), "is a copy") {
		t.Fatalf("the copy gets %v", err)
	}

	t.Log("the founder moves while the majority needs it")
	three.stop()
	one.stop()
	two.awaitSentence("no other coordinator answers")
	one.move("127.0.0.21")
	two.awaitSentence("reaches the farm again")
	awaitFarm(one, two)
	three.start()
	awaitFarm(one, two, three)

	t.Log("the copy from before the move stops")
	oldCopy.start()
	if err := <-oldCopy.ended; !errors.Is(err, members.ErrOldCopy) {
		t.Fatalf("the old copy ends with %v", err)
	}
	if err := oldCopy.startCoordinator(); !errors.Is(err, members.ErrOldCopy) {
		t.Fatalf("a start of the old copy gives %v", err)
	}
	if c := oldCopy.config(); len(oldCopy.Nodes) > 0 || !coordinator.Removed(c.Dir) || !errors.Is(c.Superseded(), members.ErrOldCopy) {
		t.Fatal("the old copy would be started again")
	}

	t.Log("a forwarded gRPC port is no address for a peer")
	two.must(follow(t.Context(), two.term, two.Dir, []string{forward(t, "127.0.0.51", one.config().Addresses().API)}))
	book, err := members.OpenAddressBook(two.config().Dir)
	two.must(err)
	for _, move := range book.Others() {
		if move.Found.API != "" {
			t.Fatalf("the coordinator now calls its peer at %v", move.Found)
		}
	}

	t.Log("all move at once, and two follow the first while they run")
	two.stop()
	three.stop()
	one.move("127.0.0.31")
	two.move("127.0.0.32")
	three.move("127.0.0.33")
	stranger := foundMovable(t, "127.0.0.41").config().Addresses().API
	if err := follow(t.Context(), two.term, two.Dir, []string{stranger}); !errors.Is(err, api.ErrStranger) {
		t.Fatalf("following another farm gives %v", err)
	}
	for _, m := range []*movable{two, three} {
		m.must(follow(t.Context(), m.term, m.Dir, []string{one.config().Addresses().API}))
	}
	awaitFarm(one, two, three)

	t.Log("the two others find each other after a restart, without the first")
	for _, m := range []*movable{one, two, three} {
		m.stop()
	}
	two.start()
	three.start()
	awaitFarm(two, three)
}

// Only a coordinator without a leader read the address that gavel up --join had saved. With a leader it kept calling the
// old address, and its next save dropped the new one.
func TestACoordinatorWithALeaderFollowsAPeer(t *testing.T) {
	longtest.Slow(t)
	t.Setenv("XDG_DATA_HOME", t.TempDir())
	one, two := foundMovable(t, "127.0.0.81"), newMovable(t, "127.0.0.82")
	two.must(cluster.Join(t.Context(), two.term, two.own, one.invite()))
	two.start()
	two.awaitMembers(2)

	at := one.config().Addresses()
	_, raftPort, _ := net.SplitHostPort(at.Raft)
	forwardFrom(t, "127.0.0.83:"+raftPort, at.Raft)
	otherCard := forward(t, "127.0.0.83", at.API)
	two.must(follow(t.Context(), two.term, two.Dir, []string{otherCard}))

	o, err := trustedFarm(two.Dir)
	two.must(err)
	ctx, cancel := context.WithTimeout(t.Context(), longtest.Timeout(15*time.Second))
	defer cancel()
	for {
		info, _ := api.InfoAt(ctx, two.config().Addresses().API, o)
		for _, c := range info.GetCoordinators() {
			if c.Address == otherCard {
				return
			}
		}
		if !retry.Pause(ctx, 100*time.Millisecond) {
			t.Fatalf("the coordinator does not call its peer at %s", otherCard)
		}
	}
}

// forward passes the connections to a new port of host on to target, and returns its address.
func forward(t *testing.T, host, target string) string { return forwardFrom(t, host+":0", target) }

func forwardFrom(t *testing.T, address, target string) string {
	l, err := net.Listen("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	pass := func(to, from net.Conn) {
		_, _ = io.Copy(to, from)
		to.Close()
	}
	go func() {
		for in, err := l.Accept(); err == nil; in, err = l.Accept() {
			if out, err := net.Dial("tcp", target); err == nil {
				go pass(in, out)
				go pass(out, in)
			}
		}
	}()
	return l.Addr().String()
}

// A seller's old gavel up was stopping. Her new one said "this machine follows it" and ended, so no worker ran.
func TestFollowingSaysThatItStartsNothingOnARunningMachine(t *testing.T) {
	longtest.Slow(t)
	m := foundMovable(t, "127.0.0.1")
	m.must(m.Lock())
	defer m.Unlock()
	var said strings.Builder
	c := Command()
	c.SetArgs([]string{"--farm", string(m.Dir), "--join", m.config().Addresses().API})
	c.SetErr(&said)
	m.must(c.ExecuteContext(t.Context()))
	if !strings.Contains(said.String(), "has only saved the address") {
		t.Errorf("gavel up --join says %q", said.String())
	}
}

// clusterCommand runs gavel cluster, and returns its messages.
func (m *movable) clusterCommand(args ...string) string {
	m.t.Helper()
	var said strings.Builder
	c := cluster.Command()
	c.SetArgs(args)
	c.SetOut(&said)
	c.SetErr(&said)
	m.must(c.ExecuteContext(m.t.Context()))
	return said.String()
}

// After a restore, gavel up started the former coordinators, and two of them formed a second farm. Later the recovery of
// any other farm stopped them.
func TestOnlyItsOwnFarmsRecoveryEndsAFormerCoordinator(t *testing.T) {
	longtest.Slow(t)
	t.Setenv("XDG_DATA_HOME", t.TempDir())
	former := foundMovable(t, "127.0.0.61")
	former.awaitMembers(1)
	former.stop()
	survivor, follower, plain := former.copied(), former.copied(), former.copied()
	said := survivor.clusterCommand("recover", "--farm", string(survivor.Dir), "--reason", "fire")
	printed := regexp.MustCompile(`gavel cluster (accept \w+ --cluster \w+)`).FindStringSubmatch(said)
	if printed == nil {
		t.Fatalf("the recovery prints no line that names the farm:\n%s", said)
	}
	accept := strings.Fields(printed[1])
	t.Setenv(farmdir.FarmVariable, string(former.Dir))

	foreign := strings.Repeat("ab", 32)
	t.Setenv(recoveryids.Variable, foreign)
	former.clusterCommand("accept", foreign, "--cluster", foreign)
	t.Setenv(farmdir.FarmVariable, "")
	t.Chdir(t.TempDir())
	former.clusterCommand("accept", foreign)
	former.must(former.config().Superseded())

	former.clusterCommand(accept...) // in a directory without a farm
	former.must(former.startCoordinator())
	if len(former.Nodes) > 0 || former.config().Superseded() == nil {
		t.Error("the former coordinator starts after the printed line")
	}
	survivor.must(survivor.config().Superseded())

	t.Setenv("XDG_DATA_HOME", t.TempDir()) // the other copies are on other machines
	t.Setenv(farmdir.FarmVariable, string(plain.Dir))
	if said := plain.clusterCommand(accept[:2]...); plain.config().Superseded() == nil || !strings.Contains(said, "starts only if") {
		t.Errorf("the former coordinator starts after a line without --cluster, or that line does not say so:\n%s", said)
	}

	survivor.clusterCommand(append(accept, "--farm", string(survivor.Dir))...)
	survivor.must(errors.Join(survivor.config().Superseded(), follower.config().Superseded()))
	survivor.start()
	survivor.awaitMembers(1)
	follower.must(follow(t.Context(), follower.term, follower.Dir, []string{survivor.config().Addresses().API}))
	if follower.config().Superseded() == nil {
		t.Error("a former coordinator starts after its machine has followed the recovered farm")
	}
}

// The first machine advertises the card of its default route, and a second one reaches only its other card.
func TestACoordinatorJoinsOnTheSecondNetworkCard(t *testing.T) {
	machineneeds.Namespaces(t)
	machineneeds.Programs(t, "ip", "unshare")
	const inside, advertised, shared = "GAVEL_TEST_TWO_CARDS", "192.0.2.1", "198.51.100.1"
	if os.Getenv(inside) == "" {
		c := exec.Command("unshare", "--net", "--map-root-user", "sh", "-ec", `ip link add eth0 type veth peer name eth1
			ip address add "$1/24" dev eth0; ip address add "$2/24" dev eth1; shift 2
			for card in lo eth0 eth1; do ip link set $card up; done
			ip route add default dev eth0; exec "$@"`, "sh", advertised, shared, os.Args[0], "-test.run", "^"+t.Name()+"$")
		c.Env = append(os.Environ(), inside+"=1", "XDG_DATA_HOME="+t.TempDir())
		if out, err := c.CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
		return
	}
	one, two := foundMovable(t, "0.0.0.0"), newMovable(t, "0.0.0.0")
	if host := newfarm.HostOf(one.config().Addresses().API); host != advertised {
		t.Fatalf("the first machine advertises %s", host)
	}
	invited := one.invite()
	two.must(exec.Command("ip", "route", "replace", "unreachable", advertised, "table", "local").Run())
	two.must(cluster.Join(t.Context(), two.term, two.own, invited))
	for _, p := range two.config().Peers {
		if newfarm.HostOf(p.Address) != shared || newfarm.HostOf(p.RaftAddress) != shared {
			t.Errorf("the second machine has %+v", p)
		}
	}
	two.start()
	two.awaitMembers(2)
}

// awaitMembers waits until the coordinator takes work in a farm of n coordinators.
func (m *movable) awaitMembers(n int) {
	m.t.Helper()
	o, err := trustedFarm(m.Dir)
	m.must(err)
	ctx, cancel := context.WithTimeout(m.t.Context(), longtest.Timeout(40*time.Second))
	defer cancel()
	for {
		if info, _ := api.InfoAt(ctx, m.config().Addresses().API, o); info.GetReady() && len(info.Coordinators) == n {
			return
		}
		if !retry.Pause(ctx, 100*time.Millisecond) {
			m.t.Fatalf("the coordinator is not ready with %d members", n)
		}
	}
}
