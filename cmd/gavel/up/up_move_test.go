package up

import (
	"errors"
	"strings"
	"testing"

	"gavel/cmd/gavel/cli"
	"gavel/coordinator"
	"gavel/coordinator/members"
	"gavel/internal/farmdir"
	"gavel/internal/farmdir/newfarm"
	"gavel/internal/node/supervisor"
	"gavel/internal/testkit/files"
)

func TestOnlyANATsAddressMayBelongToAnotherMachine(t *testing.T) {
	const ip, name = "198.51.100.1", "one.example"
	for _, c := range []struct {
		name, host, recorded, given string
		had, lost                   bool
	}{
		{name: "the default address", host: ip, lost: true},
		{name: "a NAT", host: ip, recorded: ip},
		{name: "a second new address", host: ip, recorded: ip, had: true, lost: true},
		{name: "systemd repeats the old flag", host: ip, recorded: ip, given: ip, had: true, lost: true},
		{name: "a NAT's name", host: name},
		{name: "a copy on another machine", host: name, recorded: name, had: true, lost: true},
		{name: "the name now leads to a NAT", host: name, recorded: name, given: name, had: true},
	} {
		r := machineRecord{Flags: map[string]string{"advertise": c.recorded}}
		if c.had {
			r.Hosts = []string{c.host}
		}
		if got := r.lost(c.host, c.given); got != c.lost {
			t.Errorf("%s: lost is %v", c.name, got)
		}
	}
}

func TestAnAddressAdmitsNoNewMachine(t *testing.T) {
	if got := refusalOf(t, t.TempDir(), "--join 127.0.0.1:1"); !strings.Contains(got, "give --join an invitation") {
		t.Errorf("the error is %q", got)
	}
}

// openMachine does what gavel up does before it starts the nodes. The directory stays locked.
func openMachine(t *testing.T, dir farmdir.Dir, line string) *machine {
	c := Command()
	c.SetOut(t.Output())
	c.SetErr(t.Output())
	if err := c.ParseFlags(strings.Fields(line)); err != nil {
		t.Fatal(err)
	}
	value := func(flag string) string { return c.Flags().Lookup(flag).Value.String() }
	count, _ := c.Flags().GetInt("machines") // the command has that flag
	m := &machine{term: cli.NewTerminal(c), Supervisor: supervisor.Supervisor{Dir: dir, Say: t.Logf, Restart: c.Flags().Changed("restart")}}
	if err := m.open(t.Context(), c, &newfarm.Settings{Listen: value("listen")}, &machineFlags{count: count, advertise: value("advertise")}); err != nil {
		t.Fatalf("%s: %v", line, err)
	}
	return m
}

// The flags in a unit's file moved the coordinator back at each start.
func TestAServicesOldFlagsUndoNoMove(t *testing.T) {
	dir := farmdir.Dir(t.TempDir())
	const unit = "--restart --machines 8 --listen 127.0.0.71:0 --advertise 127.0.0.71"
	for _, start := range []struct{ line, want string }{
		{unit, "127.0.0.71"},
		{"--advertise 127.0.0.72", "127.0.0.72"},
		{unit, "127.0.0.72"},
		{"--listen 127.0.0.73:0", "127.0.0.73"},
		{unit, "127.0.0.73"},
		{"--restart --advertise 127.0.0.72", "127.0.0.73"},
		{"--restart --advertise 127.0.0.74", "127.0.0.74"},
		{"--advertise 127.0.0.71", "127.0.0.71"},
		{unit, "127.0.0.71"},
	} {
		openMachine(t, dir, start.line).Unlock()
		c, err := coordinator.LoadConfig(coordinatorConfig(dir))
		r, unread := readRecord(dir)
		if err := errors.Join(err, unread); err != nil {
			t.Fatal(err)
		}
		if at := c.Addresses().API; newfarm.HostOf(at) != start.want || c.Listen != "" && c.Listen != at || !r.Moved && start.line != unit {
			t.Fatalf("%s: the coordinator is at %s and listens on %q, want %s; the record is %+v", start.line, at, c.Listen, start.want, r)
		}
	}
}

// The refusal came after the move, and the record of the move was lost.
func TestARefusedStakeMovesNoCoordinator(t *testing.T) {
	dir := farmdir.Dir(t.TempDir())
	openMachine(t, dir, "--machines 8 --listen 127.0.0.71:0").Unlock()
	files.Write(t, string(dir), map[string]string{
		"worker/worker.json": `{"name": "ada", "dir": ".", "key_file": "key", "endpoints": ["127.0.0.71:1"], "pool": "default", "operator": "o", "machine": "m"}`,
	})
	c := Command()
	if err := c.ParseFlags([]string{"--advertise", "127.0.0.72", "--stake", "5"}); err != nil {
		t.Fatal(err)
	}
	m := &machine{term: &cli.Terminal{Out: t.Output(), Err: t.Output()}, Supervisor: supervisor.Supervisor{Dir: dir, Say: t.Logf}}
	defer m.Unlock()
	if err := m.open(t.Context(), c, new(newfarm.Settings), new(machineFlags)); err == nil || !strings.Contains(err.Error(), "--stake has no effect") {
		t.Fatalf("the error is %v", err)
	}
	if own, err := coordinator.LoadConfig(coordinatorConfig(dir)); err != nil || newfarm.HostOf(own.Addresses().API) != "127.0.0.71" {
		t.Errorf("the coordinator is at %s: %v", own.Addresses().API, err)
	}
}

// Such a line gave status 0, and ignored the flag.
func TestARunningMachineFollowsWithoutOtherFlags(t *testing.T) {
	dir := t.TempDir()
	defer openMachine(t, farmdir.Dir(dir), "--machines 8 --listen 127.0.0.1:0").Unlock()
	for _, flag := range []string{"--rate 0.01", "--stake 5", "--listen 127.0.0.1:0", "--machines 8", "--advertise 127.0.0.2"} {
		if got := refusalOf(t, dir, "--join 127.0.0.1:1 "+flag); !strings.Contains(got, strings.Fields(flag)[0]+" counts only at a start") {
			t.Errorf("%s: the error is %q", flag, got)
		}
	}
}

// The worker of an old copy started, with the same key as the worker of the machine that had moved.
func TestAnOldCopyStartsNoWorker(t *testing.T) {
	m := openMachine(t, farmdir.Dir(t.TempDir()), "--machines 8 --listen 127.0.0.1:0")
	defer m.Stop()
	m.record.Awaited = nil
	files.Write(t, string(m.Dir), map[string]string{
		newfarm.MachineNode + "/old-copy": "",
		"worker/worker.json":              "{", // a start of this worker gives another error, and no process
	})
	if err := m.run(t.Context()); !errors.Is(err, members.ErrOldCopy) {
		t.Errorf("the error is %v", err)
	}
}

// A service's unit repeats the line with which its market was founded, and earlier releases founded one with six sellers.
func TestAMarketOfSevenMachinesStartsWithItsOldLine(t *testing.T) {
	dir := farmdir.Dir(t.TempDir())
	openMachine(t, dir, "--machines 8 --listen 127.0.0.1:0").Unlock()
	files.Write(t, string(dir), map[string]string{recordName: `{"flags": {"machines": "7", "listen": "127.0.0.1:0"}, "awaited": {"machines": 7, "coordinators": 1}}`})
	m := openMachine(t, dir, "--machines 7 --listen 127.0.0.1:0")
	defer m.Unlock()
	if got := m.record.Awaited.workers(); got != 6 {
		t.Errorf("the market awaits %d sellers, want 6", got)
	}
}
