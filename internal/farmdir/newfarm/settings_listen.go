package newfarm

import (
	"net"
	"os"
	"slices"
	"strings"

	"gavel/api/refusal"
	"gavel/coordinator"
	"gavel/internal/base/lazyregexp"
)

// Everywhere reports whether the farm listens on all addresses of this machine, as with --listen
// 0.0.0.0:7300. Host is then the one that nodes, farm.json and clients use.
func (s *Settings) Everywhere() bool {
	host, _, err := s.parseListen()
	return err == nil && unspecified(host)
}

func unspecified(host string) bool {
	ip := net.ParseIP(host)
	return ip != nil && ip.IsUnspecified()
}

// bindHost is the host on which the coordinators listen.
func (s *Settings) bindHost() string {
	if host, _, err := s.parseListen(); err == nil && unspecified(host) {
		return host
	}
	return s.Host
}

// listenEverywhere sets the configuration c so that coordinator i, counted from 0, listens on all addresses.
func (s *Settings) listenEverywhere(c *coordinator.Config, i int) {
	c.Listen, c.RaftListen = Address(s.bindHost(), s.GRPCPorts[i]), Address(s.bindHost(), s.RaftPorts[i])
	c.LogListen, c.LogURL = Address(s.bindHost(), s.LogPorts[i]), "http://"+Address(s.Host, s.LogPorts[i])
}

var hostName = lazyregexp.New(`^([A-Za-z0-9_-]{1,63}\.)*[A-Za-z0-9_-]{1,63}\.?$`)

// advertised returns the host that a coordinator publishes to other machines. That is asked, the value of --advertise,
// or the coordinator's own host if the flag is empty. A host name need not resolve yet.
func advertised(asked, own string) (string, error) {
	if asked == "" {
		return own, nil
	}
	if unspecified(asked) || net.ParseIP(asked) == nil && !hostName.MatchString(asked) {
		return "", refusal.Malformed("--advertise %q: want a name or an address at which others reach this machine, without a port, such as farm-1.example", asked)
	}
	return asked, nil
}

// link is a network interface with its addresses.
type link struct {
	name      string
	addresses []net.IP
}

// ownAddress finds the address at which other machines reach this one. It sends nothing.
func ownAddress() (string, error) {
	interfaces, err := net.Interfaces()
	if err != nil {
		return "", refusal.Because(err)
	}
	var links []link
	for _, i := range interfaces {
		addresses, err := i.Addrs()
		if err != nil || i.Flags&net.FlagUp == 0 {
			continue
		}
		l := link{name: i.Name}
		for _, a := range addresses {
			if n, ok := a.(*net.IPNet); ok {
				l.addresses = append(l.addresses, n.IP)
			}
		}
		links = append(links, l)
	}
	routes, _ := os.ReadFile("/proc/net/route") // only Linux has it
	if host := reachedAt(links, defaultLink(string(routes))); host != "" {
		return host, nil
	}
	return "", refusal.Malformed("--listen asks for all addresses, but this machine has only a loopback address, which others cannot reach. Connect it to a network, or name an address with --listen HOST:PORT")
}

// defaultLink returns the interface of the default route in /proc/net/route, or "".
func defaultLink(routes string) string {
	for line := range strings.Lines(routes) {
		if f := strings.Fields(line); len(f) > 7 && f[1] == "00000000" && f[7] == "00000000" { // destination and mask
			return f[0]
		}
	}
	return ""
}

// reachedAt returns a global unicast address of this machine, or "". first is the name of the interface with the
// default route, which is tried before the other interfaces. Within an interface, IPv4 is preferred to IPv6.
func reachedAt(links []link, first string) string {
	links = slices.Clone(links)
	slices.SortStableFunc(links, func(a, b link) int {
		switch {
		case a.name == b.name:
			return 0
		case a.name == first:
			return -1
		case b.name == first:
			return 1
		}
		return 0
	})
	for _, l := range links {
		for _, four := range []bool{true, false} {
			for _, ip := range l.addresses {
				if ip.IsGlobalUnicast() && (ip.To4() != nil) == four {
					return ip.String()
				}
			}
		}
	}
	return ""
}
