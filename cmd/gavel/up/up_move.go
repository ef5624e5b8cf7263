package up

import (
	"context"
	"errors"
	"fmt"
	"net"
	"reflect"
	"slices"
	"strings"
	"time"

	"gavel/api"
	"gavel/cmd/gavel/cli"
	"gavel/coordinator"
	"gavel/coordinator/members"
	"gavel/internal/base/retry"
	"gavel/internal/farmdir"
	"gavel/internal/farmdir/newfarm"
)

// A coordinator never takes a new address by itself. Its directory may be a copy on another machine, and the copy would
// become a second farm, or take the original's place in Raft.

const (
	// askTimeout limits a look-up of the machine's own name, and a connection to its own address.
	askTimeout = 2 * time.Second
	// addressPause is the interval at which a running machine checks that it still has its address.
	addressPause = 2 * time.Second
)

// addressFlags are the values of --listen and --advertise that ask for a move. A flag that is only repeated is empty here.
type addressFlags struct{ listen, advertise string }

// takeAddressFlags notes which of the record's flags differ from those of the earlier starts. A start with --restart may
// come from a service's file that is older than the last move. So it never goes back to a former value.
func (m *machine) takeAddressFlags(earlier map[string]string) {
	r := m.record
	for name, asked := range map[string]*string{"listen": &m.asked.listen, "advertise": &m.asked.advertise} {
		now := r.Flags[name]
		switch {
		case now == earlier[name]:
		case m.Restart && slices.Contains(r.Former, name+"="+now):
			m.Say("--%s %s is ignored, because the coordinator has moved since. To move it back, start it once without --restart", name, now)
			r.Flags[name] = earlier[name]
			if earlier[name] == "" {
				delete(r.Flags, name)
			}
		default:
			r.retire(name, earlier[name])
			r.Flags[name] = now
			*asked = now
		}
	}
}

// retire records that the value of --listen or --advertise no longer describes the coordinator.
func (r *machineRecord) retire(name, value string) {
	if value != "" && !slices.Contains(r.Former, name+"="+value) {
		r.Former = append(r.Former, name+"="+value)
	}
	delete(r.Flags, name)
}

// settleAddress moves an existing coordinator if --listen or --advertise asks for that. Otherwise it refuses to start a
// coordinator whose machine has lost its address. named is this start's --advertise, also if it is a repeat.
func (m *machine) settleAddress(ctx context.Context, named string) error {
	listen, advertise := m.asked.listen, m.asked.advertise
	old, err := coordinator.LoadConfig(coordinatorConfig(m.Dir))
	if err != nil || coordinator.Removed(old.Dir) || old.Superseded() != nil { // startCoordinator says so
		return nil
	}
	c := old
	if err := newfarm.Readdress(&c, listen, advertise); err != nil && listen+advertise != "" {
		return err
	} else if err != nil {
		return cli.Refused(m.lostAddress(newfarm.HostOf(old.Listen), old.Addresses().API))
	}
	from, to := old.Addresses().API, c.Addresses().API
	host := newfarm.HostOf(to)
	here, elsewhere := leadsHere(ctx, host)
	if (from != to || !here) && m.answersAt(ctx, &old) {
		return cli.Refused(fmt.Errorf("%s already runs at %s, so %s is a copy of its directory: nothing was started. Two copies would be two farms. To move the coordinator, stop it there, and copy its directory again", old.Name, from, m.Dir))
	}
	if elsewhere && m.record.lost(host, named) {
		return cli.Refused(m.lostAddress(host, to))
	}
	if listen+advertise == "" || reflect.DeepEqual(c, old) {
		return nil
	}
	if err := m.saveMove(&old, to, listen, advertise); err != nil {
		return fmt.Errorf("moving %s to %s: %w. Run this command again", c.Name, to, err)
	}
	if listen == "" && c.Listen != old.Listen {
		m.record.retire("listen", m.record.Flags["listen"])
	}
	if advertise == "" && host != newfarm.HostOf(from) {
		m.record.retire("advertise", m.record.Flags["advertise"])
	}
	if elsewhere {
		m.term.Say("warning: %s is not an address of this machine, so a NAT must pass its ports on", host)
	}
	if from != to {
		m.record.Moved = true
		m.sayMoved(&old, &c)
	}
	return nil
}

// lost reports whether the coordinator cannot keep a host that does not lead to this machine. It can keep the address
// of a NAT, which its operator has named and which the machine never had. advertise is the flag of this start.
func (r *machineRecord) lost(host, advertise string) bool {
	had := slices.Contains(r.Hosts, host)
	if net.ParseIP(host) == nil {
		return had && advertise != host
	}
	return had || r.Flags["advertise"] != host
}

// leadsHere reports whether a host is this machine, or another one. Both are false for a name that does not resolve.
func leadsHere(ctx context.Context, host string) (here, elsewhere bool) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	ips, _ := net.DefaultResolver.LookupHost(ctx, host)
	here = slices.ContainsFunc(ips, func(ip string) bool { return !farmdir.Lacks(ip) })
	return here, !here && len(ips) > 0
}

// lostAddress returns the refusal for a machine that no longer has the host, which is that of the advertised address
// if it is empty.
func (m *machine) lostAddress(host, advertised string) error {
	if host == "" {
		host = newfarm.HostOf(advertised)
	}
	text := fmt.Sprintf("this machine no longer has its coordinator's address %s: nothing was started", host)
	move := m.Dir.MoveCommand(host)
	if move == "" {
		return errors.New(text + ". Connect it to its network")
	}
	text += ". Unless this directory is a copy and the original is still in use, move the coordinator:\n  " + move
	if host == newfarm.HostOf(advertised) && !m.record.hadIP(host) {
		text += fmt.Sprintf("\nIf others reach this machine at %s through a NAT, give --advertise %[1]s", host)
	}
	return errors.New(text)
}

func (r *machineRecord) hadIP(host string) bool {
	return net.ParseIP(host) != nil && slices.Contains(r.Hosts, host)
}

// answersAt reports whether the coordinator answers at its configured address. This process has locked the directory,
// so such an answer comes from another copy.
func (m *machine) answersAt(ctx context.Context, c *coordinator.Config) bool {
	o, err := trustedFarm(m.Dir)
	if err != nil {
		return false
	}
	o.Timeout = askTimeout
	info, _, err := api.Probe(ctx, c.Addresses().API, o)
	return err == nil && info.Node == c.Name
}

// saveMove writes the new address into the machine's files. The coordinator's configuration comes last, so that the same
// command completes an interrupted move.
func (m *machine) saveMove(old *coordinator.Config, to, listen, advertise string) error {
	from := old.Addresses().API
	book, err := members.OpenAddressBook(old.Dir)
	if err == nil {
		err = book.CountOwnMove()
	}
	if err == nil {
		err = editEndpoints(m.Dir, func(known []string) []string {
			return slices.Insert(slices.DeleteFunc(known, func(a string) bool { return a == from || a == to }), 0, to)
		})
	}
	if err != nil {
		return err
	}
	return farmdir.EditJSON(coordinatorConfig(m.Dir), func(c *coordinator.Config) error { return newfarm.Readdress(c, listen, advertise) })
}

// sayMoved prints the lines with which the farm's other machines and its users follow a coordinator.
func (m *machine) sayMoved(old, c *coordinator.Config) {
	to := c.Addresses().API
	m.Say("%s has moved from %s to %s. Other coordinators that it reaches follow by themselves", c.Name, old.Addresses().API, to)
	m.term.Print("# on each other machine of the farm, also while it runs (%s):", farmdir.UnderSystemd)
	m.term.Print("gavel up --join %s", to)
	m.term.Print("# for each user who has logged in:")
	m.term.Print("gavel login %s", to)
	m.Say("put %s into GAVEL_FARM and NO_PROXY where they name the old address. Users of Bazel run gavel bazelrc again. Unused invitations have the old address", to)
	if c.Addresses().Log != old.Addresses().Log {
		m.Say("the log is now at %s for gavel verify --status, which checks an earlier release online. For later releases, put it into \"log\" in gavel.toml", c.LogURL)
	}
}

// noteHost records whether the coordinator's host leads to this machine, so that a later start notices its loss.
func (m *machine) noteHost(ctx context.Context) error {
	c, err := coordinator.LoadConfig(coordinatorConfig(m.Dir))
	if err != nil { // the machine has no coordinator, or startCoordinator reports the error
		return nil
	}
	host := newfarm.HostOf(c.Addresses().API)
	here, elsewhere := leadsHere(ctx, host)
	switch had := slices.Contains(m.record.Hosts, host); {
	case here && !had:
		m.record.Hosts = append(m.record.Hosts, host)
	case elsewhere && had && net.ParseIP(host) == nil:
		m.record.Hosts = slices.DeleteFunc(m.record.Hosts, func(h string) bool { return h == host })
	default:
		return nil
	}
	return m.record.write(m.Dir)
}

// sayOtherAddresses tells the founder of a farm which of the machine's addresses the coordinator advertises.
func (m *machine) sayOtherAddresses() {
	if others := m.Dir.OtherAddresses(); m.founded && m.own.Advertise == "" && len(others) > 0 {
		m.Say("this machine also answers at %s, and the lines below work there too. Links name %s. To change that, start it again with: %s",
			strings.Join(others, ", "), m.address, m.Dir.Command("up", "--advertise", newfarm.HostOf(others[0])))
	}
}

// watchAddress says when the machine loses the host of its running coordinator, and when it has the host again.
func (m *machine) watchAddress(ctx context.Context, host string) {
	if net.ParseIP(host) == nil || farmdir.Lacks(host) { // a name, or a NAT
		return
	}
	for said := false; retry.Pause(ctx, addressPause); {
		lacks := farmdir.Lacks(host)
		if said && !lacks {
			m.Say("this machine has the address %s again", host)
			said = false
		}
		if said || !lacks {
			continue
		}
		if move := m.Dir.MoveCommand(host); move != "" { // otherwise DHCP has not answered yet
			m.Say("this machine no longer has its coordinator's address %s. To move the coordinator, run:\n  %s && %s", host, m.Dir.Command("down"), move)
			said = true
		}
	}
}
