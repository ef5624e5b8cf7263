package newfarm

import (
	"net"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"

	"gavel/internal/testkit/cheat"
	"gavel/worker"
)

func settings() *Settings {
	return &Settings{Coordinators: 3, Workers: 8, Sandbox: worker.SandboxNative, Listen: "127.0.0.1:7300", Misbehave: map[int]string{8: "forge"}}
}

func TestPorts(t *testing.T) {
	s := settings()
	if err := s.ChoosePorts(); err != nil {
		t.Fatal(err)
	}
	if !slices.Equal(s.GRPCPorts, []int{7300, 7301, 7302}) || !slices.Equal(s.RaftPorts, []int{7401, 7402, 7403}) {
		t.Errorf("ports %v and %v", s.GRPCPorts, s.RaftPorts)
	}
	s = settings()
	s.Listen = "127.0.0.1:0"
	if err := s.ChoosePorts(); err != nil {
		t.Fatal(err)
	}
	all := slices.Concat(s.GRPCPorts, s.RaftPorts)
	slices.Sort(all)
	if len(slices.Compact(all)) != 6 || all[0] < pickFrom || all[5] >= pickTo {
		t.Errorf("ports %v and %v", s.GRPCPorts, s.RaftPorts)
	}
	kept := slices.Clone(s.GRPCPorts)
	if err := s.ChoosePorts(); err != nil || !slices.Equal(kept, s.GRPCPorts) {
		t.Errorf("chosen again: %v, %v", s.GRPCPorts, err)
	}
}

func TestTakenPortIsNamed(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	s := settings()
	s.Host, s.GRPCPorts = "127.0.0.1", []int{l.Addr().(*net.TCPAddr).Port}
	if err := s.CheckPorts(0); err == nil || !strings.Contains(err.Error(), l.Addr().String()) || !strings.Contains(err.Error(), "--listen") {
		t.Errorf("got %v", err)
	}
}

// The fixed settings of a farm stay, and the others may change.
func TestResume(t *testing.T) {
	flags := func(names ...string) func(string) bool {
		return func(name string) bool { return slices.Contains(names, name) }
	}
	for name, change := range map[string]func(*Settings){
		"coordinators": func(s *Settings) { s.Coordinators = 5 }, "workers": func(s *Settings) { s.Workers = 9 },
		"private": func(s *Settings) { s.Private = true }, "sandbox": func(s *Settings) { s.Sandbox = worker.SandboxDocker },
		"runtime": func(s *Settings) { s.Runtime = "runsc" },
	} {
		want := settings()
		if err := settings().Resume("d", want, flags(name)); err != nil {
			t.Errorf("the same --%s: %v", name, err)
		}
		change(want)
		if err := settings().Resume("d", want, flags(name)); err == nil || !strings.Contains(err.Error(), "--"+name) {
			t.Errorf("another --%s: %v", name, err)
		}
		if err := settings().Resume("d", want, flags()); err != nil {
			t.Errorf("a default of --%s that nobody asked for: %v", name, err)
		}
	}
	s, want := settings(), settings()
	s.GRPCPorts, s.RaftPorts, s.Host = []int{1}, []int{2}, "127.0.0.1"
	want.Misbehave, want.Listen = map[int]string{1: "lazy"}, "127.0.0.1:7300"
	if err := s.Resume("d", want, flags("listen")); err != nil || s.Misbehave[8] != "forge" || len(s.GRPCPorts) != 1 {
		t.Errorf("got %+v, %v", s, err)
	}
	want.Listen = "127.0.0.1:7500"
	if err := s.Resume("d", want, flags("listen", "misbehave")); err != nil || s.Misbehave[1] != "lazy" || s.Misbehave[8] != "" || len(s.GRPCPorts) != 0 {
		t.Errorf("got %+v, %v", s, err)
	}
	want.Misbehave = map[int]string{9: "lazy"}
	if err := s.Resume("d", want, flags("misbehave")); err == nil {
		t.Error("a worker that does not exist misbehaves")
	}
}

func TestHowOftenOthersBuildAgain(t *testing.T) {
	s, want := settings(), settings()
	s.VerifyPPM = 50_000
	if err := s.Validate(); err == nil || !strings.Contains(err.Error(), "--verify") {
		t.Errorf("a farm with prices: %v", err)
	}
	s.Private, want.Private, want.VerifyPPM = true, true, 10_000
	if err := s.Resume("d", want, func(flag string) bool { return flag == "verify" }); err != nil || s.VerifyPPM != 10_000 {
		t.Errorf("started again: %d, %v", s.VerifyPPM, err)
	}
}

func TestWorkerConfig(t *testing.T) {
	s := settings()
	s.Host, s.GRPCPorts, s.Stake = "127.0.0.1", []int{1, 2, 3}, map[int]worker.Amount{8: 22_000_000}
	c := WorkerConfig("/d", s, 8)
	if *c.Rate != 17_000 || c.Stake != 22_000_000 || cheat.Of(c) != "forge" || c.Operator != "operator-8" || c.Machine != "machine-8" || len(c.Endpoints) != 3 {
		t.Errorf("got %+v", c)
	}
	if c := WorkerConfig("/d", s, 1); *c.Rate != 10_000 || cheat.Of(c) != "" || c.Stake != worker.Amount(defaultStake) {
		t.Errorf("got %+v", c)
	}
	s.Private = true
	if c := WorkerConfig("/d", s, 1); *c.Rate != 10_000 || c.Stake != 0 {
		t.Errorf("a house pool's worker has a stake, or no price for spare capacity: %+v", c)
	}
}

// No worker of gavel up promised its finish, so speed never decided a score auction.
func TestWorkersPromiseSpeedUnlessCreditsAreMoney(t *testing.T) {
	for _, c := range []struct{ private, treasurer, want bool }{{false, false, true}, {false, true, false}, {true, false, false}} {
		s := settings()
		s.Private, s.HasTreasurer = c.private, c.treasurer
		if got := WorkerConfig("/d", s, 1).PromiseSpeed; got != c.want {
			t.Errorf("%+v: promise_speed is %v", c, got)
		}
	}
}

func TestSandboxesTakeTurns(t *testing.T) {
	s := settings()
	s.Sandbox, s.Runtime = "native,docker,oci", "sh" // a program that is there
	if err := s.Validate(); err != nil {
		t.Fatal(err)
	}
	for i, want := range map[int][2]string{1: {"native", ""}, 2: {"docker", "sh"}, 3: {"oci", "sh"}, 4: {"native", ""}} {
		if kind, runtime := s.sandbox(i); kind != want[0] || runtime != want[1] {
			t.Errorf("worker %d runs %s with %q, want %v", i, kind, runtime, want)
		}
	}
	for _, bad := range [][2]string{{"native,", ""}, {"chroot", ""}, {"native", "crun"}, {"oci", "no-such-program"}} {
		s.Sandbox, s.Runtime = bad[0], bad[1]
		if err := s.Validate(); err == nil {
			t.Errorf("--sandbox %q --runtime %q is taken", bad[0], bad[1])
		}
	}
}

// An operator who mistyped the machine's address was told to stop the program that uses the port.
func TestAnotherMachinesAddressIsNamed(t *testing.T) {
	failed := &net.OpError{Op: "listen", Err: os.NewSyscallError("bind", syscall.EADDRNOTAVAIL)}
	if err := cannotListen("192.0.2.9:7300", failed, "--listen"); !strings.Contains(err.Error(), "does not have that address") {
		t.Error(err)
	}
}
