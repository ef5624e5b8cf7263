package newfarm

import (
	"cmp"
	"net"
	"net/url"
	"slices"
	"strconv"

	"gavel/api/farmtls"
	"gavel/api/refusal"
	"gavel/coordinator"
	"gavel/internal/farmdir"
)

// Readdress changes a coordinator's configuration as the flags --listen and --advertise ask. Either may be empty. The
// ports stay, unless listen has another one than 0. It writes nothing.
func Readdress(c *coordinator.Config, listen, advertise string) error {
	c.Peers = slices.Clone(c.Peers)
	self := &c.Peers[slices.IndexFunc(c.Peers, func(p coordinator.Peer) bool { return p.Name == c.Name })]
	oldHost, oldBind := HostOf(self.Address), HostOf(cmp.Or(c.Listen, self.Address))
	host, err := advertised(advertise, oldHost)
	if err != nil {
		return err
	}
	bind, port := oldBind, 0
	if listen != "" {
		if bind, port, err = (&Settings{Coordinators: 1, Listen: listen}).parseListen(); err != nil {
			return err
		}
	} else if (bind == oldHost || farmdir.Lacks(bind)) && net.ParseIP(host) != nil && !farmdir.Lacks(host) {
		bind = host
	}
	switch {
	case farmdir.Lacks(bind):
		return refusal.Malformed("the coordinator cannot listen on %s, because this machine does not have that address: nothing was started. "+
			"Give one that it has with --listen, or --listen %s for all", bind, net.JoinHostPort("0.0.0.0", portOf(cmp.Or(c.Listen, self.Address))))
	case advertise != "" || bind == oldBind:
	case unspecified(bind) && farmtls.Loopback(self.Address):
		if host, err = ownAddress(); err != nil {
			return err
		}
	case !unspecified(bind) && net.ParseIP(oldHost) != nil:
		host = bind
	}
	if port != 0 && strconv.Itoa(port) == portOf(cmp.Or(c.Listen, self.Address)) {
		port = 0
	}
	if host == oldHost && bind == oldBind && port == 0 {
		return nil
	}
	at := func(host, old string, above int) string {
		if port == 0 {
			return net.JoinHostPort(host, portOf(old))
		}
		return Address(host, port+above)
	}
	wasReachable := c.Reachable()
	if log := c.Addresses().Log; log != "" && HostOf(log) == oldHost { // any other address is the operator's own choice
		u, _ := url.Parse(cmp.Or(c.LogURL, "http://"+log)) // Addresses has parsed it
		u.Host = at(host, log, 201)
		c.LogURL = u.String()
	}
	if HostOf(c.LogListen) == oldBind {
		c.LogListen = at(bind, c.LogListen, 201)
	}
	c.Listen = at(bind, cmp.Or(c.Listen, self.Address), 0)
	c.RaftListen = at(bind, cmp.Or(c.RaftListen, self.RaftAddress), 101)
	self.Address = at(host, self.Address, 0)
	self.RaftAddress = at(host, self.RaftAddress, 101)
	if c.Reachable() && !wasReachable && !c.Keyless { // a move must not open the farm
		c.LocalKey, c.LocalLogKey = "", ""
	}
	return nil
}

// RaftBeside returns where a coordinator's Raft may be if its gRPC answers at address: on the port of its known Raft
// address, or on the port that a move with --listen gives it.
func RaftBeside(address, known string) []string {
	port, _ := strconv.Atoi(portOf(address)) // the coordinator has answered there
	return slices.Compact([]string{net.JoinHostPort(HostOf(address), portOf(known)), Address(HostOf(address), port+101)})
}

// HostOf returns the host of HOST:PORT, or "".
func HostOf(address string) string {
	host, _, _ := net.SplitHostPort(address)
	return host
}

func portOf(address string) string {
	_, port, _ := net.SplitHostPort(address)
	return port
}
