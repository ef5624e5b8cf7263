package newfarm

import (
	"encoding/json"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"gavel/coordinator"
	"gavel/internal/farmdir"
)

// The address is that of the default route's interface. Loopback and link-local addresses are none,
// because other machines cannot reach them.
func TestTheMachinesOwnAddress(t *testing.T) {
	of := func(name string, addresses ...string) link {
		l := link{name: name}
		for _, a := range addresses {
			l.addresses = append(l.addresses, net.ParseIP(a))
		}
		return l
	}
	lo, docker := of("lo", "127.0.0.1", "::1"), of("docker0", "172.17.0.1")
	for _, c := range []struct {
		what  string
		links []link
		first string
		want  string
	}{
		{"the default route", []link{lo, docker, of("eth0", "fe80::1", "fd00::2", "192.0.2.2")}, "eth0", "192.0.2.2"},
		{"no default route", []link{lo, of("eth0", "192.0.2.2"), docker}, "", "192.0.2.2"},
		{"a route without an address", []link{lo, of("tun0", "fe80::1"), docker}, "tun0", "172.17.0.1"},
		{"only IPv6", []link{lo, of("eth0", "fe80::1", "2001:db8::2")}, "", "2001:db8::2"},
		{"only loopback", []link{lo, of("eth0", "169.254.7.7")}, "eth0", ""},
	} {
		if got := reachedAt(c.links, c.first); got != c.want {
			t.Errorf("%s: got %q, want %q", c.what, got, c.want)
		}
	}
	routes := "Iface\tDestination\tGateway \tFlags\tRefCnt\tUse\tMetric\tMask\t\tMTU\n" +
		"eth1\t000200C0\t00000000\t0001\t0\t0\t0\t00FFFFFF\t0\neth0\t00000000\t010200C0\t0003\t0\t0\t0\t00000000\t0\n"
	if got := defaultLink(routes); got != "eth0" {
		t.Errorf("the default route goes through %q", got)
	}
}

// A farm that listens on all addresses tells its nodes one that can be dialled, and keeps its ports.
// With a single address the configuration has no more than before.
func TestListeningEverywhere(t *testing.T) {
	own, lonely := ownAddress()
	for _, listen := range []string{"0.0.0.0:7300", "[::]:7300", "0.0.0.0:0", "127.0.0.1:7300", ":7300"} {
		s := settings()
		s.Listen = listen
		err := s.ChoosePorts()
		if lonely != nil && s.Everywhere() { // this machine has no network
			if err == nil || !strings.Contains(err.Error(), "--listen HOST:PORT") {
				t.Errorf("%s: %v", listen, err)
			}
			continue
		}
		if err != nil {
			t.Fatal(err)
		}
		ports := slices.Clone(s.GRPCPorts)
		if s.Everywhere() {
			s.Host = "192.0.2.99" // what the machine had when it was started before
		}
		if err := s.ChoosePorts(); err != nil || !slices.Equal(ports, s.GRPCPorts) {
			t.Errorf("%s, started again: ports %v, then %v, %v", listen, ports, s.GRPCPorts, err)
		}
		c := written(t, s)
		if !s.Everywhere() {
			if s.Host != "127.0.0.1" || c.Listen != "" || c.RaftListen != "" || c.LogURL != "" || c.LogListen != Address(s.Host, s.LogPorts[0]) {
				t.Errorf("%s: got %+v", listen, c)
			}
			continue
		}
		host, _, _ := net.SplitHostPort(listen)
		if s.Host != own || s.Endpoints()[0] != Address(own, ports[0]) || c.Peers[0].Address != Address(own, ports[0]) || c.Peers[0].RaftAddress != Address(own, s.RaftPorts[0]) {
			t.Errorf("%s: others use %s, want %s", listen, s.Host, own)
		}
		if c.Listen != Address(host, ports[0]) || c.RaftListen != Address(host, s.RaftPorts[0]) || c.LogListen != Address(host, s.LogPorts[0]) || c.LogURL != "http://"+Address(own, s.LogPorts[0]) {
			t.Errorf("%s: got %+v", listen, c)
		}
	}
}

// written returns what WriteConfigs tells the first coordinator.
func written(t *testing.T, s *Settings) (c coordinator.Config) {
	t.Helper()
	dir := farmdir.Dir(t.TempDir())
	if err := WriteConfigs(dir, s); err != nil {
		t.Fatal(err)
	}
	raw, err := os.ReadFile(filepath.Join(dir.Node("coordinator-1"), "coordinator-1.json"))
	if err == nil {
		err = json.Unmarshal(raw, &c)
	}
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func TestUpServesCallersWithoutAKeyOnlyOnLoopback(t *testing.T) {
	const here, there, released = "127.0.0.1:7300", "192.0.2.1:7300", ""
	for _, c := range []struct {
		was, listened, flag, listen string
		serves                      bool
	}{
		{keylessOnLoopback, here, "", here, true},
		{keylessOnLoopback, here, "", there, false},
		{keylessOnLoopback, there, "", here, true},
		{keylessOnLoopback, here, keylessNever, here, false},
		{keylessOnLoopback, there, keylessAlways, there, true},
		{keylessAlways, there, "", there, true},
		{released, here, "", here, true},
		{released, here, "", there, false},
		{released, there, "", there, true},
		{released, there, keylessNever, there, false},
	} {
		s := settings()
		s.Private, s.Keyless, s.Listen = true, c.was, c.listened
		given := func(flag string) bool { return flag == "listen" || flag == "keyless" && c.flag != "" }
		if err := s.Resume("farm", &Settings{Keyless: c.flag, Listen: c.listen}, given); err != nil {
			t.Fatal(err)
		}
		if err := s.ChoosePorts(); err != nil {
			t.Fatal(err)
		}
		if got := written(t, s); (got.LocalKey != "") != c.serves || got.Keyless != (c.was == keylessAlways || c.flag == keylessAlways) {
			t.Errorf("%+v: local_key is %q, and keyless %t", c, got.LocalKey, got.Keyless)
		}
	}
	s := settings()
	s.Private, s.Listen = true, there
	if err := CreateFarm(farmdir.Dir(t.TempDir()), s); err != nil || s.ServesKeyless() {
		t.Errorf("a new farm at %s has keyless %q: %v", there, s.Keyless, err)
	}
}
