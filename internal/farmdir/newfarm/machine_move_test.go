package newfarm

import (
	"cmp"
	"fmt"
	"strings"
	"testing"

	"gavel/coordinator"
)

// No machine has an address of 198.51.100.0/24, and every machine has those of 127.0.0.0/8.
func TestReaddressChangesWhatTheFlagsName(t *testing.T) {
	for _, c := range []struct{ name, bind, host, listen, advertise, want string }{
		{"all addresses", "0.0.0.0", "198.51.100.1", "", "127.0.0.2", "127.0.0.2:7300 127.0.0.2:7401 127.0.0.2:7501 on 0.0.0.0:7300 0.0.0.0:7501"},
		{"one address", "", "198.51.100.1", "", "127.0.0.2", "127.0.0.2:7300 127.0.0.2:7401 127.0.0.2:7501 on 127.0.0.2:7300 127.0.0.2:7501"},
		{"a name", "", "127.0.0.1", "", "one.example", "one.example:7300 one.example:7401 one.example:7501 on 127.0.0.1:7300 127.0.0.1:7501"},
		{"other ports", "0.0.0.0", "198.51.100.1", "127.0.0.2:8000", "", "127.0.0.2:8000 127.0.0.2:8101 127.0.0.2:8201 on 127.0.0.2:8000 127.0.0.2:8201"},
		{"the name stays", "0.0.0.0", "one.example", "127.0.0.2:0", "", "one.example:7300 one.example:7401 one.example:7501 on 127.0.0.2:7300 127.0.0.2:7501"},
		{"a repeated flag moves nothing", "0.0.0.0", "198.51.100.1", "0.0.0.0:7300", "", "198.51.100.1:7300 198.51.100.1:7401 198.51.100.1:7501 on 0.0.0.0:7300"},
		{"nothing to listen on", "", "198.51.100.1", "", "one.example", "--listen 0.0.0.0:7300"},
		{"a port", "0.0.0.0", "127.0.0.1", "", "127.0.0.2:7300", "without a port"},
	} {
		config := coordinator.Config{
			Name: "a", LogListen: Address(cmp.Or(c.bind, c.host), 7501),
			Peers: []coordinator.Peer{{Name: "a", Address: Address(c.host, 7300), RaftAddress: Address(c.host, 7401)}},
		}
		if c.bind != "" {
			config.Listen = Address(c.bind, 7300)
			config.LogURL = "http://" + Address(c.host, 7501)
		}
		err := Readdress(&config, c.listen, c.advertise)
		at := config.Addresses()
		if got := fmt.Sprintln(at.API, at.Raft, at.Log, "on", config.Listen, config.LogListen, err); !strings.Contains(got, c.want) {
			t.Errorf("%s: got %s, want %s", c.name, got, c.want)
		}
	}
}
