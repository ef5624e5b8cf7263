package worker

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"gavel/internal/base/userinput"
	"gavel/internal/logins"
	"gavel/internal/node/daemon"
	"gavel/internal/node/diskbudget"
	"gavel/internal/protocol/creditamount"
	"gavel/internal/protocol/trialfarm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/sandbox"
	"gavel/worker/engine"
)

// The kinds of sandbox.
const (
	SandboxNative = engine.Native
	SandboxDocker = engine.Docker
	SandboxOCI    = engine.OCI
)

// Sandboxes lists the kinds of sandbox that fully isolate a build: "native", "docker" and "oci". It omits the weak
// sandbox "process".
var Sandboxes = engine.Kinds

// Config is the configuration of a worker.
type Config struct {
	// Name is the worker's name, unique in the farm.
	Name string `json:"name"`
	// Dir is the worker's own directory, for its state database, caches, outputs and log. Only one
	// process may use it at a time.
	Dir string `json:"dir"`
	// Endpoints lists coordinators, as HOST:PORT. Only one of them needs to answer.
	Endpoints []string `json:"endpoints"`
	// Cluster is the id of the farm, as "gavel cluster status" prints it. The servers at
	// Endpoints must then prove that they are coordinators of that farm. If Cluster is not set, a
	// worker on another machine encrypts its traffic but cannot authenticate the server.
	Cluster string `json:"cluster,omitempty"`
	// KeyFile is the worker's signing key: a file made by "gavel keys", or a KMS URI.
	KeyFile string `json:"key_file"`

	// Pool is the pool that the worker works in.
	Pool string `json:"pool"`
	// Operator is the worker's operator. The farm's admin must have admitted the operator.
	Operator string `json:"operator"`
	// Machine is the machine that the worker runs on. The admin must have admitted this machine for
	// the operator.
	Machine string `json:"machine"`

	// Sandbox is "native" (the default), "docker", or "oci".
	Sandbox string `json:"sandbox,omitempty"`
	// Runtime is an OCI runtime. For the "docker" sandbox, give a runtime that the Docker engine
	// knows, such as "runc". For the "oci" sandbox, give a program on this machine, such as "crun".
	Runtime string `json:"runtime,omitempty"`
	// KeepSpare makes the sandbox "docker" keep one started container for the next
	// build of the same kind. Such a build starts several times faster. An idle worker then
	// shows a container in docker ps. The default is true.
	KeepSpare *bool `json:"spare_container,omitempty"`
	// DockerImages lists images that you have put into the Docker engine yourself, and in which the farm's
	// builds may run. Every customer can read their files. Give ids, as "docker image ls --no-trunc" prints them.
	// Images of "gavel image add" need no entry.
	DockerImages []string `json:"docker_images,omitempty"`
	// ImageBytes limits the size of the images that the worker keeps, unpacked or in the
	// Docker engine. The default is 32 GiB.
	ImageBytes int64 `json:"image_bytes,omitempty"`

	// Price is a flat price for a build in a lease pool, in credits. It may be below 0. Spot and rate pools pay by time, so
	// only Rate counts there.
	Price *Amount `json:"price,omitempty"`
	// PricePerSecond is a price for a second of building in a lease pool, in credits. It is multiplied by a build's
	// declared time, or else by the build's time limit. Do not set both Price and PricePerSecond. A
	// private pool needs neither.
	PricePerSecond *Amount `json:"price_per_second,omitempty"`
	// Ask is the price of an action in a batch pool, in credits. Unless set, it is Price, or PricePerSecond for one second,
	// or Rate for one minute.
	Ask *Amount `json:"ask,omitempty"`
	// AskPerSecond is the price of a core-second in a metered batch pool. Unless set, it is Price, PricePerSecond or Rate.
	AskPerSecond *Amount `json:"ask_per_second,omitempty"`
	// Rate is the price of a core-second, which the worker asks in spot and rate pools. Without Price and PricePerSecond, a
	// bid in a lease pool is this rate times the build's cores and declared time. Unless set, it is computed from MachineCost.
	// Without MachineCost, it is AskPerSecond or PricePerSecond, or 0.015 credits for a worker with only a flat price.
	Rate *Amount `json:"rate,omitempty"`
	// MachineCost is the hourly cost of the machine. Set it instead of Rate.
	MachineCost *Machine `json:"machine_cost,omitempty"`
	// AskCapacity is how many actions the worker takes in one epoch, at most 2^32. By default the
	// worker takes as many as it can finish, estimated from past builds.
	AskCapacity uint64 `json:"ask_capacity,omitempty"`
	// FinishedPrice is the price of a result that the worker already has, in credits. If an
	// auction is for an action whose outputs the worker still keeps, the worker's bid offers this
	// result at once. Unless set, the worker bids only to build.
	FinishedPrice *Amount `json:"finished_price,omitempty"`
	// PromiseSpeed makes the worker's bids promise their finish. A fast worker then wins at a higher price if a
	// requester pays for speed. If the build takes longer, the worker earns less than it asked, down to nothing.
	PromiseSpeed bool `json:"promise_speed,omitempty"`
	// Stake is the stake that the worker puts up when it registers, in credits. If its account
	// lacks that amount, the worker stakes it as soon as the credits arrive. Each build locks part of the stake.
	Stake Amount `json:"stake,omitempty"`
	// RefillStake makes the worker put its earnings into its stake after a fine, until the stake is as large as before.
	// It never does so after a slash. The default is true.
	RefillStake *bool `json:"refill_stake,omitempty"`
	// DrainAfterSlash makes the worker drain itself after a slash, and give up the results that it has not committed to.
	// The default is true.
	DrainAfterSlash *bool `json:"drain_after_slash,omitempty"`
	// MaxStake is the most stake that the worker risks on one build, in credits. The default is the
	// whole stake. The worker gets no builds that need more than MaxStake.
	MaxStake Amount `json:"max_stake,omitempty"`
	// MinFee is the lowest fee for which the worker validates in a batch, lease or lottery pool, in credits.
	MinFee Amount `json:"min_fee,omitempty"`

	// Slots is how many builds the worker runs at once; 1 unless set.
	Slots int `json:"slots,omitempty"`
	// ExtraSeats is how many additional validations may run while all slots are taken.
	// The default is 4, and 0 allows none.
	ExtraSeats *int `json:"extra_seats,omitempty"`
	// MemoryBytes limits the sum of the memory limits of all running builds, and of the copies of their inputs. A build that does
	// not fit waits. The default is the machine's free memory when the worker starts, but at
	// least 2 GiB for each slot.
	MemoryBytes int64 `json:"memory_bytes,omitempty"`
	// CacheBytes limits each of three caches: input trees, input blobs, and outputs
	// that wait for upload. The default is 4 GiB.
	CacheBytes int64 `json:"cache_bytes,omitempty"`
	// WarmBytes limits the size of the caches that the worker keeps between builds with --warm. The default is
	// 16 GiB, and 0 keeps none.
	WarmBytes *int64 `json:"warm_bytes,omitempty"`
	// StoreSize is the total for CacheBytes, ImageBytes and WarmBytes: bytes such as "100GB", or a share of the disk such as "50%".
	// It applies to those keys that are not set. Images get 3/8 of the total, and warm caches get 2/8, less 48 MiB for the
	// log and the journal. Input trees, input blobs and kept outputs get 1/8 each.
	StoreSize string `json:"store_size,omitempty"`
	// GraceSeconds is how long the worker continues its builds after SIGTERM; 25 unless set.
	GraceSeconds *int `json:"grace_seconds,omitempty"`
	// LogFile is the worker's log, with one line for each event. The default is
	// worker.log in Dir, and "-" is standard error.
	LogFile string `json:"log_file,omitempty"`
	// LogFormat is "text" (the default) or "json". LogLevel is the lowest level that is
	// logged: "debug", "info" (the default), "warn" or "error".
	LogFormat string `json:"log_format,omitempty"`
	LogLevel  string `json:"log_level,omitempty"`
	// MetricsListen is the HOST:PORT on which the worker answers HTTP requests for /metrics,
	// /healthz, /readyz and /debug/pprof/. If it is empty, these paths are not served.
	// MetricsRemote allows an address that other machines can reach.
	MetricsListen string `json:"metrics_listen,omitempty"`
	MetricsRemote bool   `json:"metrics_remote,omitempty"`

	// Host is the program that runs the worker.
	Host daemon.Host `json:"-"`

	notes []string // remarks on the configuration file, to be logged
	file  string   // from which ReadConfig has read it

	// Misbehave makes the worker cheat, as gavel up --misbehave does. It works only on a simulated farm.
	Misbehave string `json:"misbehave,omitempty"`
}

// ReadConfig reads a JSON file in any encoding that editors commonly write. It refuses unknown keys and keys
// that occur twice. Paths are relative to the file's directory; see Config.settle.
func ReadConfig(path string) (Config, error) {
	f, err := os.Open(path)
	if err != nil {
		return Config{}, fmt.Errorf("reading the worker's configuration: %w", err)
	}
	defer f.Close()
	data, err := io.ReadAll(io.LimitReader(f, maxConfigBytes+1))
	if err != nil {
		return Config{}, fmt.Errorf("reading the worker's configuration %s: %w", path, err)
	}
	c, err := parseConfigIn(filepath.Dir(path), data)
	if err != nil {
		return Config{}, fmt.Errorf("reading the worker's configuration %s: %w", path, err)
	}
	c.file = path
	return c, nil
}

// parseConfigIn parses the content of a configuration file that is in dir.
func parseConfigIn(dir string, data []byte) (Config, error) {
	var c Config
	if len(data) > maxConfigBytes {
		return c, fmt.Errorf("the file is larger than %d bytes", maxConfigBytes)
	}
	lines, err := userinput.JSON(data, &c, userinput.Options{})
	if err != nil {
		return c, err
	}
	if err := c.settle(dir); err != nil {
		return c, err
	}
	c = c.withDefaults()
	return c, lines.Place(c.validate())
}

func (c Config) withDefaults() Config {
	c.Sandbox = userinput.Word(c.Sandbox)
	if c.Sandbox == "" {
		c.Sandbox = SandboxNative
	}
	if c.Slots == 0 {
		c.Slots = 1
	}
	if c.ExtraSeats == nil {
		c.ExtraSeats = new(defaultExtraSlots)
	}
	c.RefillStake = cmp.Or(c.RefillStake, new(true))
	c.DrainAfterSlash = cmp.Or(c.DrainAfterSlash, new(true))
	if c.GraceSeconds == nil {
		c.GraceSeconds = new(defaultGraceSeconds)
	}
	size, _ := c.storeBytes() // validate reports any error
	c.CacheBytes = cmp.Or(c.CacheBytes, size/8, 4<<30)
	c.ImageBytes = cmp.Or(c.ImageBytes, size/8*3, 32<<30)
	if c.WarmBytes == nil {
		c.WarmBytes = new(cmp.Or(size/4-min(size/5, ownBytes), 16<<30))
	}
	if c.LogFile == "" && c.Dir != "" {
		c.LogFile = filepath.Join(c.Dir, "worker.log")
	}
	return c
}

// storeBytes returns StoreSize in bytes, or 0 if it is not set.
func (c Config) storeBytes() (int64, error) {
	size, err := diskbudget.ParseSize(c.StoreSize)
	if err != nil {
		return 0, err
	}
	return size.Bytes(c.Dir)
}

func (c Config) validate() error {
	if _, err := c.storeBytes(); err != nil {
		return userinput.At("store_size", "is invalid: %v", err)
	}
	for _, f := range []struct{ key, value string }{
		{"name", c.Name}, {"dir", c.Dir}, {"key_file", c.KeyFile}, {"pool", c.Pool}, {"operator", c.Operator}, {"machine", c.Machine},
	} {
		if f.value == "" {
			return userinput.At(f.key, "is missing")
		}
	}
	for _, f := range []struct{ key, value string }{{"name", c.Name}, {"pool", c.Pool}, {"operator", c.Operator}, {"machine", c.Machine}} {
		if len(f.value) > build.MaxNameBytes || strings.ContainsRune(f.value, 0) {
			return userinput.At(f.key, "is not a name of at most %d bytes", build.MaxNameBytes)
		}
	}
	switch {
	case len(c.Endpoints) == 0:
		return userinput.At("endpoints", "names no coordinator; write HOST:PORT of at least one")
	case !slices.Contains(Sandboxes, c.Sandbox) && c.Sandbox != trialfarm.Sandbox:
		return userinput.At("sandbox", "is %q, want one of %s%s", c.Sandbox, strings.Join(Sandboxes, ", "), userinput.Meant(c.Sandbox, Sandboxes))
	case c.Runtime != "" && engine.ShowsTools(c.Sandbox):
		return userinput.At("runtime", "is %q, which needs the sandbox %q or %q", c.Runtime, SandboxDocker, SandboxOCI)
	case c.KeepSpare != nil && *c.KeepSpare && c.Sandbox != SandboxDocker:
		return userinput.At("spare_container", "is true, which needs the sandbox %q", SandboxDocker)
	case len(c.DockerImages) > 0 && c.Sandbox != SandboxDocker:
		return userinput.At("docker_images", "is set, which needs the sandbox %q", SandboxDocker)
	case c.ImageBytes < 1<<20:
		return userinput.At("image_bytes", "is %d, which is too small for images; want at least 1 MiB, %d", c.ImageBytes, 1<<20)
	case c.Price != nil && c.PricePerSecond != nil:
		return userinput.At("price_per_second", `and "price" are both set; keep one`)
	case c.Slots < 1 || c.Slots > 1024:
		return userinput.At("slots", "is %d, want 1 to 1024", c.Slots)
	case *c.ExtraSeats < 0 || *c.ExtraSeats > maxExtraSlots:
		return userinput.At("extra_seats", "is %d, want 0 to %d", *c.ExtraSeats, maxExtraSlots)
	case *c.GraceSeconds < 0 || *c.GraceSeconds > maxGraceSeconds:
		return userinput.At("grace_seconds", "is %d, want 0 to %d", *c.GraceSeconds, maxGraceSeconds)
	case c.AskCapacity > build.MaxCapacity:
		return userinput.At("ask_capacity", "is %d; an ask may offer at most %d actions per epoch", c.AskCapacity, uint64(build.MaxCapacity))
	case c.MemoryBytes < 0:
		return userinput.At("memory_bytes", "is %d, which is negative", c.MemoryBytes)
	case *c.WarmBytes < 0:
		return userinput.At("warm_bytes", "is %d, which is negative", *c.WarmBytes)
	case c.CacheBytes < 1<<20:
		return userinput.At("cache_bytes", "is %d, which is too small for a cache; want at least 1 MiB, %d", c.CacheBytes, 1<<20)
	}
	if c.Cluster != "" {
		if _, err := logins.ParseCluster(c.Cluster); err != nil {
			return userinput.At("cluster", "is wrong: %v", err)
		}
	}
	for _, id := range c.DockerImages {
		if id == sandbox.HostRoot || !sandbox.ValidRoot(id) {
			return userinput.At("docker_images", "has %q, want an image's id: sha256: and 64 hexadecimal digits, as docker image ls --no-trunc prints it", id)
		}
	}
	for _, e := range c.Endpoints {
		if !strings.Contains(e, ":") || strings.HasPrefix(e, "http://") || strings.HasPrefix(e, "https://") {
			return userinput.At("endpoints", "has %q, want HOST:PORT, such as 127.0.0.1:7300", e)
		}
	}
	for _, f := range []struct {
		key   string
		value *Amount
	}{
		{"rate", c.Rate}, {"price_per_second", c.PricePerSecond}, {"ask", c.Ask}, {"ask_per_second", c.AskPerSecond}, {"finished_price", c.FinishedPrice},
		{"stake", &c.Stake}, {"max_stake", &c.MaxStake}, {"min_fee", &c.MinFee},
	} {
		if f.value != nil && *f.value < 0 {
			return userinput.At(f.key, "is %s credits, which is negative", escrow.Credits(*f.value))
		}
	}
	return errors.Join(c.validateRate(), c.log().Validate(), c.watch().Validate())
}

// keepsSpare reports whether a Docker sandbox keeps a spare container.
func (c Config) keepsSpare() bool { return c.KeepSpare == nil || *c.KeepSpare }

func (c Config) log() daemon.Log {
	return daemon.Log{Path: c.LogFile, Format: c.LogFormat, Level: c.LogLevel, Limit: maxLogFileBytes}
}

func (c Config) watch() daemon.Watch {
	return daemon.Watch{Listen: c.MetricsListen, Remote: c.MetricsRemote}
}

// settle makes the configuration's relative paths absolute. They are relative to dir, the
// directory of the configuration file, so the working directory does not matter.
//
// Earlier releases resolved them against the working directory. If a worker's files exist only in
// the working directory, the worker keeps using them and logs a note.
func (c *Config) settle(dir string) error {
	for _, p := range []struct {
		key     string
		path    *string
		witness string // a file below path that exists if the path is in use
	}{{"dir", &c.Dir, stateDBName}, {"key_file", &c.KeyFile, ""}, {"log_file", &c.LogFile, ""}} {
		path := *p.path
		if path == "" || path == daemon.Stderr || filepath.IsAbs(path) || strings.Contains(path, "://") {
			continue // the path is unset, absolute, standard error or a KMS key
		}
		beside, err := filepath.Abs(filepath.Join(dir, path))
		if err != nil {
			return fmt.Errorf("resolving path %s: %w", path, err)
		}
		here, err := filepath.Abs(path)
		if err != nil {
			return fmt.Errorf("resolving path %s: %w", path, err)
		}
		*p.path = beside
		if !exists(filepath.Join(beside, p.witness)) && exists(filepath.Join(here, p.witness)) {
			*p.path = here
			c.notes = append(c.notes, fmt.Sprintf("%q is %s in the configuration, and was found in the directory where the worker was started: write %s, so that it is found from everywhere", p.key, path, here))
		}
	}
	return nil
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// Amount is an amount of credits, written as a decimal string such as "1.25". A
// JSON number in plain digits is accepted too.
type Amount = creditamount.Amount
