package up

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/pflag"

	"gavel/cmd/gavel/cli"
	workercmd "gavel/cmd/gavel/worker"
	"gavel/internal/base/userinput"
	"gavel/internal/display/words"
	"gavel/internal/farmdir"
	"gavel/internal/farmdir/newfarm"
	"gavel/internal/node/daemon"
	"gavel/raftfsm"
)

const (
	// machineListen is the default of --listen in a farm of several machines.
	machineListen = "0.0.0.0:7300"
	// maxMachines limits the lines that the first machine prints. A larger farm uses a reusable invitation.
	maxMachines = 64
	// spareSellers is how many sellers a new market has beyond those that a build needs. Its founder cannot keep a seller
	// from leaving.
	spareSellers = 1
	// recordName is the file of a machineRecord, and workerName the directory of the machine's worker.
	recordName = "machine.json"
	workerName = "worker"
)

// machineFlags are the flags of gavel up that only a farm of several machines has.
type machineFlags struct {
	count           int
	join, advertise string
	rate, stake     cli.Credits
}

// isOneOfSeveral reports whether gavel up runs one machine of several, and not a whole farm.
func isOneOfSeveral(flags *pflag.FlagSet, dir farmdir.Dir) bool {
	return flags.Changed("machines") || flags.Changed("join") || hasNodes(dir) && !exists(dir.Settings())
}

func coordinatorConfig(dir farmdir.Dir) string {
	return dir.Node(newfarm.ConfigName(newfarm.MachineNode))
}

func workerConfig(dir farmdir.Dir) string {
	return filepath.Join(dir.Node(workerName), workercmd.ConfigName)
}

// hasNodes reports whether dir has a coordinator or a worker of a farm of several machines.
func hasNodes(dir farmdir.Dir) bool {
	return exists(coordinatorConfig(dir)) || exists(workerConfig(dir))
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// These are the flags that such a machine takes, beside those that name its directory, --join and --restart.
var (
	// foundingFlags describe the whole farm, so only its first machine takes them.
	foundingFlags = []string{"machines", "coordinators", "private", "treasurer", "worker-timeout", "early", "direct", "keyless"}
	// setupFlags go into a coordinator's configuration when that is written. --listen, --advertise and --public-log also change it later.
	setupFlags = []string{"listen", "advertise", "public-log", "tls-certificate", "tls-key", "store-lease", "store-size", "retain", "retain-proofs", "retain-logs"}
	// nodeFlags count for one start, and override the nodes' configurations.
	nodeFlags = []string{"log-format", "log-level", "metrics-listen", "metrics-remote"}
)

// machineRecord is the content of machine.json. It has no secret. The nodes' own configurations have everything else.
type machineRecord struct {
	// Flags has the flags with which the nodes were made. A later start may repeat them, as systemd does.
	Flags map[string]string `json:"flags"`
	// Former has the values of --listen and --advertise that a move has replaced, as NAME=VALUE.
	Former []string `json:"former,omitempty"`
	// Moved says that the coordinator has left its first address.
	Moved bool `json:"moved,omitempty"`
	// Hosts has the coordinator's advertised hosts that have led to this machine. Any other host is a NAT's.
	Hosts []string `json:"hosts,omitempty"`
	// Awaited is the size of the farm that this machine has founded. It is nil once all machines have joined and
	// the farm can build.
	Awaited *farmSize `json:"awaited,omitempty"`
	// Staked says that the worker no longer waits for the credits of its first stake.
	Staked bool `json:"staked,omitempty"`
}

// farmSize describes the machines of a new farm.
type farmSize struct {
	Machines     int  `json:"machines"`
	Coordinators int  `json:"coordinators"`
	Private      bool `json:"private"`
}

// workers returns how many machines have a worker. With prices, a stranger's build never runs beside a coordinator.
func (z *farmSize) workers() int {
	if z.Private {
		return z.Machines
	}
	return z.Machines - z.Coordinators
}

// check refuses a size with which no farm may be founded. A farm that exists already is not checked again.
func (z *farmSize) check() error {
	switch {
	case z.Machines < 2 || z.Machines > maxMachines:
		return cli.Usage("--machines %d: want 2 to %d", z.Machines, maxMachines)
	case z.Coordinators < 1 || z.Coordinators > raftfsm.MaxCoordinators || z.Coordinators%2 == 0:
		return cli.Usage("--coordinators %d: want an odd number from 1 to %d", z.Coordinators, raftfsm.MaxCoordinators)
	case z.Coordinators > z.Machines:
		return cli.Usage("--coordinators %d needs as many machines, and --machines is %d", z.Coordinators, z.Machines)
	}
	needed := (&newfarm.Settings{Private: z.Private}).WorkersNeeded()
	switch {
	case z.Private && z.workers() < needed:
		return cli.Usage("a farm of %d machines could never build, because a build needs %d workers: give --machines %[2]d or more", z.Machines, needed)
	case !z.Private && z.workers() < needed+spareSellers:
		return cli.Usage("a market of %d machines lacks %s. A build needs %d sellers, and a new market needs %d, so that it goes on when one leaves. No worker runs beside a coordinator: give --machines %d or more, or --private for a farm without prices",
			z.Machines, words.Count(needed+spareSellers-z.workers(), "seller"), needed, needed+spareSellers, needed+spareSellers+z.Coordinators)
	}
	return nil
}

// readRecord returns an empty record if the machine has no nodes yet, or if other commands have made them.
func readRecord(dir farmdir.Dir) (*machineRecord, error) {
	r := &machineRecord{Flags: map[string]string{}}
	raw, err := farmdir.ReadFile(dir.Node(recordName), farmdir.MaxFarmFileBytes)
	if errors.Is(err, fs.ErrNotExist) || !hasNodes(dir) {
		return r, nil
	}
	if err == nil {
		_, err = userinput.JSON(raw, r, userinput.Options{MoreKeys: true})
	}
	if err != nil {
		return nil, cli.Refused(fmt.Errorf("reading %s: %w. Nothing was started. Without that file, a plain gavel up starts the machine", dir.Node(recordName), err))
	}
	if r.Flags == nil {
		r.Flags = map[string]string{}
	}
	return r, nil
}

func (r *machineRecord) write(dir farmdir.Dir) error {
	return farmdir.WriteJSON(dir.Node(recordName), r)
}

// flagUse says what the flags of one start can still decide.
type flagUse struct {
	founds         bool // this start founds a farm
	newCoordinator bool // it founds one, or joins as a coordinator
	newWorker      bool
	maySell        bool // it has a worker, or a line for one
	staked         bool // as in machineRecord
	hasCoordinator bool // new or not
}

// take adds the given flags to the record. It refuses a flag that would have no effect, unless the flag repeats what
// an earlier start was told.
func (r *machineRecord) take(flags *pflag.FlagSet, use flagUse) (err error) {
	flags.Visit(func(f *pflag.Flag) {
		earlier, known := r.Flags[f.Name]
		forThisStart := slices.Contains(nodeFlags, f.Name) || slices.Contains([]string{"farm", "dir", "join", "restart"}, f.Name)
		if err != nil || forThisStart || known && earlier == f.Value.String() {
			return
		}
		if err = use.check(f.Name); err == nil {
			r.Flags[f.Name] = f.Value.String()
		}
	})
	return err
}

func (use flagUse) check(flag string) error {
	switch {
	case slices.Contains(foundingFlags, flag):
		if !use.founds {
			return cli.Usage("--%s counts only when a farm is founded, so it cannot change: leave it out. gavel cluster invite adds a machine", flag)
		}
	case slices.Contains(setupFlags, flag) && !use.hasCoordinator:
		return cli.Usage("--%s is for a coordinator, and this machine has only a worker: leave it out", flag)
	case slices.Contains(setupFlags, flag):
		switch {
		case use.newCoordinator, flag == "public-log", flag == "listen", flag == "advertise":
		default:
			return cli.Usage("--%s counts only at a coordinator's first start: leave it out, and set %s in coordinator.json", flag, strings.ReplaceAll(flag, "-", "_"))
		}
	case flag == "rate", flag == "stake":
		if !use.maySell {
			return cli.Usage("--%s is for a seller's machine, which joins with a worker's line: leave it out", flag)
		}
		if flag == "stake" && use.staked {
			return cli.Usage("--stake counts only until the worker has a stake: leave it out. gavel worker stake and gavel worker unstake change the stake")
		}
	case flag == "sandbox":
		if !use.newWorker {
			return cli.Usage("--sandbox counts only at a worker's first start: leave it out. %s/%s has the settings", workerName, workercmd.ConfigName)
		}
	default:
		return cli.Usage("--%s is only for a trial farm on one machine: leave it out", flag)
	}
	return nil
}

// nodeArguments returns the nodeFlags that were given, for the command line of each node.
func nodeArguments(flags *pflag.FlagSet, s *newfarm.Settings) (args []string, err error) {
	log := daemon.Log{Format: s.LogFormat, Level: s.LogLevel}
	watch := daemon.Watch{Listen: s.MetricsListen, Remote: s.MetricsRemote}
	if err := cmp.Or(log.Validate(), watch.Validate()); err != nil {
		return nil, cli.Refused(err)
	}
	for _, name := range nodeFlags {
		if flags.Changed(name) {
			args = append(args, "--"+name+"="+flags.Lookup(name).Value.String())
		}
	}
	return args, nil
}

// metricsBeside returns the argument that gives a worker the port after that of its machine's coordinator.
func metricsBeside(listen string) []string {
	host, text, _ := net.SplitHostPort(listen)
	port, err := strconv.Atoi(text)
	if err != nil || port == 0 {
		return nil
	}
	return []string{"--metrics-listen=" + newfarm.Address(host, port+1)}
}
