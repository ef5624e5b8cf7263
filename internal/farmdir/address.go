package farmdir

import (
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"

	"github.com/kballard/go-shellquote"

	"gavel/internal/base/hostos"
)

// UnderSystemd tells the reader of a command for another machine how to run it on a packaged one.
const UnderSystemd = "where the unit gavel-farm runs, put sudo -u gavel before such a line, and add --farm /var/lib/gavel/farm"

// OwnIPs returns the addresses of this machine's network cards that are up, without loopback and link-local ones.
func OwnIPs() (all []netip.Addr) {
	cards, _ := net.Interfaces() // without the list there are none
	for _, card := range cards {
		addresses, _ := card.Addrs()
		for _, a := range addresses {
			if p, err := netip.ParsePrefix(a.String()); err == nil && card.Flags&net.FlagUp != 0 && p.Addr().IsGlobalUnicast() {
				all = append(all, p.Addr())
			}
		}
	}
	return all
}

// Lacks reports whether host is an IP address that this machine does not have. It is false for a name.
func Lacks(host string) bool {
	ip, err := netip.ParseAddr(host)
	if err != nil || ip.IsLoopback() || ip.IsUnspecified() {
		return false
	}
	addresses, err := net.InterfaceAddrs()
	return err == nil && !slices.ContainsFunc(addresses, func(a net.Addr) bool {
		p, err := netip.ParsePrefix(a.String())
		return err == nil && p.Addr() == ip.WithZone("").Unmap()
	})
}

// Command returns a gavel command with the flag that names this directory, unless the command finds it without.
func (d Dir) Command(words ...string) string {
	if filepath.Clean(string(d)) != "farm" || os.Getenv("GAVEL_FARM") != "" {
		words = append(words, "--farm", string(d))
	}
	return "gavel " + shellquote.Join(words...)
}

// MoveCommand returns the command that moves this directory's coordinator from a lost address to the most similar one
// that the machine has. It returns "" if the machine has no address.
func (d Dir) MoveCommand(lost string) string {
	own := OwnIPs()
	if len(own) == 0 {
		return ""
	}
	old, _ := netip.ParseAddr(lost) // a name is similar to no address
	return d.Command("up", "--advertise", slices.MaxFunc(own, func(a, b netip.Addr) int { return sharedBits(old, a) - sharedBits(old, b) }).String())
}

// sharedBits returns the length of the prefix that two addresses share, or -1 if their families differ.
func sharedBits(a, b netip.Addr) int {
	bits := b.BitLen()
	for bits >= 0 && !netip.PrefixFrom(b, bits).Contains(a) {
		bits--
	}
	return bits
}

// coordinatorAt returns the address that this directory's coordinator advertises, and the one on which it listens. Both
// are empty if the directory has no coordinator.json.
func (d Dir) coordinatorAt() (advertised, listen string) {
	var c struct { // of coordinator.Config
		Name, Listen string
		Peers        []struct{ Name, Address string }
	}
	readObject(d.Node("coordinator.json"), &c)
	for _, p := range c.Peers {
		if p.Name == c.Name {
			return p.Address, c.Listen
		}
	}
	return "", ""
}

// OtherAddresses returns the further addresses at which this directory's coordinator answers, because the machine has
// several and the coordinator listens on all. It returns none if the operator advertises a name or a NAT.
func (d Dir) OtherAddresses() (all []string) {
	advertised, listen := d.coordinatorAt()
	host, port, _ := net.SplitHostPort(listen)
	own := OwnIPs()
	told, _ := netip.ParseAddrPort(advertised)
	if !net.ParseIP(host).IsUnspecified() || !slices.Contains(own, told.Addr()) {
		return nil
	}
	for _, ip := range own {
		if address := net.JoinHostPort(ip.String(), port); address != advertised && len(all) < maxOtherAddresses {
			all = append(all, address)
		}
	}
	return all
}

// maxOtherAddresses keeps an invitation short on a machine with many virtual network cards.
const maxOtherAddresses = 8

// AdviseSilence says what to do if the farm in this directory does not answer.
func (d Dir) AdviseSilence() string {
	nodes, _ := hostos.Locked(d.Node(NodesLockName)) // nobody has locked a missing file
	alone, _ := hostos.Locked(filepath.Join(d.Node("coordinator"), "archive.db"))
	if !nodes && !alone {
		return fmt.Sprintf("Start the farm with `%s`", d.Start())
	}
	advertised, _ := d.coordinatorAt()
	if host, _, _ := net.SplitHostPort(advertised); Lacks(host) && d.MoveCommand(host) != "" {
		return fmt.Sprintf("Its nodes run, but this machine does not have the address %s. If the address has changed, stop them, and run `%s`", host, d.MoveCommand(host))
	}
	return "Its nodes run or are starting, and their logs say what they wait for"
}

// Endpoints returns the addresses that farm.json has now, or none if it cannot be read.
func (d Dir) Endpoints() []string {
	f, err := d.Read()
	if err != nil {
		return nil
	}
	return f.Endpoints
}

// EditEndpoints changes the key "endpoints" in farm.json or in a worker's configuration. The other keys and the file's
// mode stay. A missing file stays missing.
func EditEndpoints(path string, edit func(old []string) []string) error {
	err := EditJSON(path, func(keys *map[string]json.RawMessage) (err error) {
		var old []string
		if err := json.Unmarshal((*keys)["endpoints"], &old); err != nil {
			return fmt.Errorf("reading the addresses in %s: %w", path, err)
		}
		(*keys)["endpoints"], err = json.Marshal(edit(old))
		return err
	})
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	return err
}
