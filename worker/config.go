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

	"gavel/api/client/access"
	"gavel/daemon"
	"gavel/internal/budget"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/verify/typed"
	"gavel/worker/engine"
)

// The kinds of sandbox.
const (
	SandboxNative = engine.Native
	SandboxDocker = engine.Docker
	SandboxOCI    = engine.OCI
)

// Sandboxes are all kinds.
var Sandboxes = engine.Kinds

// The values of Config.Misbehave.
//
// Deprecated: use the kinds of gavel/lab/kit/cheat.
const (
	MisbehaveForge    = "forge"
	MisbehaveCopy     = "copy"
	MisbehaveWithhold = "withhold"
	MisbehaveLazy     = "lazy"
	MisbehaveCrash    = "crash"
	MisbehaveGarble   = "garble"
)

// Config is the configuration of a worker.
type Config struct {
	// Name is the worker's name, unique in the farm.
	Name string `json:"name"`
	// Dir is the worker's own directory, for its state database, caches, outputs and log. Only one
	// process may use it at a time.
	Dir string `json:"dir"`
	// Endpoints are coordinators, as HOST:PORT. One that answers is enough.
	Endpoints []string `json:"endpoints"`
	// Cluster is the id of the farm, as "gavel cluster status" prints it. Whoever answers at
	// Endpoints must then show that it is a coordinator of that farm. Without it, a worker on
	// another machine encrypts what it sends, but cannot know who reads it.
	Cluster string `json:"cluster,omitempty"`
	// KeyFile is the worker's signing key: a file made by "gavel keys", or a KMS URI.
	KeyFile string `json:"key_file"`

	// Pool is the pool that the worker works in.
	Pool string `json:"pool"`
	// Operator is the worker's operator, whom the farm's administrator has admitted.
	Operator string `json:"operator"`
	// Machine is the machine that the worker runs on, admitted with the operator.
	Machine string `json:"machine"`

	// Sandbox is "native" (the default), "docker", or "oci".
	Sandbox string `json:"sandbox,omitempty"`
	// Runtime is an OCI runtime. For the sandbox "docker" it is one that the Docker engine
	// knows, such as "runsc". For the sandbox "oci" it is a program of this machine, such
	// as "crun".
	Runtime string `json:"runtime,omitempty"`
	// SpareContainer makes the sandbox "docker" keep one started container for the next
	// build of the same kind. Such a build starts several times faster. An idle worker then
	// shows a container in docker ps.
	SpareContainer bool `json:"spare_container,omitempty"`
	// ImageBytes bounds the images that the worker keeps, unpacked or in the Docker engine;
	// 32 GiB unless set.
	ImageBytes int64 `json:"image_bytes,omitempty"`

	// Price is a flat price for a build, in credits. It may be below 0.
	Price *Amount `json:"price,omitempty"`
	// PricePerSecond is a price for a second of building, in credits. It counts for a build's declared
	// time, or else its time limit. Do not set both Price and PricePerSecond. A private pool needs neither.
	PricePerSecond *Amount `json:"price_per_second,omitempty"`
	// Ask is the price of an action in a batch pool, in credits. Unless set, it is Price, or PricePerSecond for one second.
	Ask *Amount `json:"ask,omitempty"`
	// AskPerSecond is the price of a core-second in a metered batch pool. Unless set, it is Price or PricePerSecond.
	AskPerSecond *Amount `json:"ask_per_second,omitempty"`
	// Rate is the price of a core-second in rate pools. Unless set, it follows from MachineCost, or is AskPerSecond,
	// PricePerSecond, or 0.015 credits for a worker with only a flat price.
	Rate *Amount `json:"rate,omitempty"`
	// MachineCost is what the machine costs an hour. Set it in place of Rate.
	MachineCost *Machine `json:"machine_cost,omitempty"`
	// AskCapacity is how many actions the worker takes in one epoch, at most 2^32. Unless
	// set, it takes as many as it can finish, judged by how long past builds took.
	AskCapacity uint64 `json:"ask_capacity,omitempty"`
	// FinishedPrice is the price of a result that the worker already has, in credits. If an
	// auction is for an action whose outputs the worker still keeps, its bid offers this
	// result at once. Unless set, the worker bids only to build.
	FinishedPrice *Amount `json:"finished_price,omitempty"`
	// Stake is the stake that the worker puts up when it registers, in credits. Its account
	// must cover the stake. Each build locks a part of it.
	Stake Amount `json:"stake,omitempty"`
	// MaxStake is how much of its stake the worker puts at risk for one build, in credits; all
	// of it unless set. It is not asked for builds that need more.
	MaxStake Amount `json:"max_stake,omitempty"`
	// MinFee is the least fee for which the worker validates, in credits.
	MinFee Amount `json:"min_fee,omitempty"`

	// Slots is how many builds the worker runs at once; 1 unless set.
	Slots int `json:"slots,omitempty"`
	// ExtraSeats is how many builds may run in addition to those in slots: builds
	// that the worker must validate while all slots are taken. 4 unless set, 0 for none.
	ExtraSeats *int `json:"extra_seats,omitempty"`
	// MemoryBytes is how much memory the builds of this worker may use together, by their
	// limits. A build that does not fit waits. Unless set, it is what the machine has free when
	// the worker starts, and at least 2 GiB for each slot.
	MemoryBytes int64 `json:"memory_bytes,omitempty"`
	// CacheBytes bounds each of three caches: the trees of inputs, their blobs, and the
	// outputs that the worker keeps until they are asked for. 4 GiB unless set.
	CacheBytes int64 `json:"cache_bytes,omitempty"`
	// WarmBytes bounds the caches that the worker keeps between builds with --warm. 16 GiB unless set, 0 for none.
	WarmBytes *int64 `json:"warm_bytes,omitempty"`
	// StoreSize sets those of CacheBytes, ImageBytes and WarmBytes that are not set: bytes such as "100GB", or a share of the disk
	// such as "50%". Images get three eighths of it, and warm caches two. Trees of inputs, their blobs and kept outputs get one each.
	StoreSize string `json:"store_size,omitempty"`
	// GraceSeconds is how long the worker goes on with its builds after SIGTERM; 25 unless set.
	GraceSeconds *int `json:"grace_seconds,omitempty"`
	// LogFile gets a line for each event; worker.log in Dir unless set. "-" is standard error.
	LogFile string `json:"log_file,omitempty"`
	// LogFormat is "text" (the default) or "json", and LogLevel the least important lines that
	// are written: "debug", "info" (the default), "warn" or "error".
	LogFormat string `json:"log_format,omitempty"`
	LogLevel  string `json:"log_level,omitempty"`
	// MetricsListen is the HOST:PORT on which the worker answers HTTP requests for /metrics,
	// /healthz, /readyz and /debug/pprof/. Empty answers none. MetricsRemote allows an address
	// that other machines reach.
	MetricsListen string `json:"metrics_listen,omitempty"`
	MetricsRemote bool   `json:"metrics_remote,omitempty"`

	// Host is the program that runs the worker.
	Host daemon.Host `json:"-"`

	notes []string // about the configuration's file, for the log

	// Misbehave makes the worker cheat, as gavel up --misbehave does. It works only on a simulated farm.
	//
	// Deprecated: use cheat.Set and cheat.Run of gavel/lab/kit/cheat. Run refuses it.
	Misbehave string `json:"misbehave,omitempty"`
}

// ReadConfig reads a JSON file in any encoding that editors commonly write. It refuses
// unknown keys and keys that occur twice. Relative paths in it count from its directory; see
// settle.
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
	return c, nil
}

func parseConfig(data []byte) (Config, error) { return parseConfigIn("", data) }

// parseConfigIn reads the content of a file in dir.
func parseConfigIn(dir string, data []byte) (Config, error) {
	var c Config
	if len(data) > maxConfigBytes {
		return c, fmt.Errorf("it is larger than %d bytes", maxConfigBytes)
	}
	lines, err := typed.JSON(data, &c, typed.Options{})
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
	c.Sandbox = typed.Word(c.Sandbox)
	if c.Sandbox == "" {
		c.Sandbox = SandboxNative
	}
	if c.Slots == 0 {
		c.Slots = 1
	}
	if c.ExtraSeats == nil {
		c.ExtraSeats = new(defaultExtraSlots)
	}
	if c.GraceSeconds == nil {
		c.GraceSeconds = new(defaultGraceSeconds)
	}
	size, _ := c.storeBytes() // validate reports an error
	c.CacheBytes = cmp.Or(c.CacheBytes, size/8, 4<<30)
	c.ImageBytes = cmp.Or(c.ImageBytes, size/8*3, 32<<30)
	if c.WarmBytes == nil {
		c.WarmBytes = new(cmp.Or(size/4, 16<<30))
	}
	if c.LogFile == "" && c.Dir != "" {
		c.LogFile = filepath.Join(c.Dir, "worker.log")
	}
	return c
}

// storeBytes returns StoreSize in bytes, or 0 if it is not set.
func (c Config) storeBytes() (int64, error) {
	size, err := budget.ParseSize(c.StoreSize)
	if err != nil {
		return 0, err
	}
	return size.Bytes(c.Dir)
}

func (c Config) validate() error {
	if _, err := c.storeBytes(); err != nil {
		return typed.At("store_size", "is invalid: %v", err)
	}
	for _, f := range []struct{ key, value string }{
		{"name", c.Name}, {"dir", c.Dir}, {"key_file", c.KeyFile}, {"pool", c.Pool}, {"operator", c.Operator}, {"machine", c.Machine},
	} {
		if f.value == "" {
			return typed.At(f.key, "is missing")
		}
	}
	for _, f := range []struct{ key, value string }{{"name", c.Name}, {"pool", c.Pool}, {"operator", c.Operator}, {"machine", c.Machine}} {
		if len(f.value) > build.MaxNameBytes || strings.ContainsRune(f.value, 0) {
			return typed.At(f.key, "is not a name of at most %d bytes", build.MaxNameBytes)
		}
	}
	switch {
	case len(c.Endpoints) == 0:
		return typed.At("endpoints", "names no coordinator; write HOST:PORT of at least one")
	case !slices.Contains(Sandboxes, c.Sandbox):
		return typed.At("sandbox", "is %q, want one of %s%s", c.Sandbox, strings.Join(Sandboxes, ", "), typed.Meant(c.Sandbox, Sandboxes))
	case c.Runtime != "" && c.Sandbox == SandboxNative:
		return typed.At("runtime", "is %q, which needs the sandbox %q or %q", c.Runtime, SandboxDocker, SandboxOCI)
	case c.SpareContainer && c.Sandbox != SandboxDocker:
		return typed.At("spare_container", "is true, which needs the sandbox %q", SandboxDocker)
	case c.ImageBytes < 1<<20:
		return typed.At("image_bytes", "is %d, which is too small for images; want at least 1 MiB, %d", c.ImageBytes, 1<<20)
	case c.Price != nil && c.PricePerSecond != nil:
		return typed.At("price_per_second", `and "price" are both set; keep one`)
	case c.Slots < 1 || c.Slots > 1024:
		return typed.At("slots", "is %d, want 1 to 1024", c.Slots)
	case *c.ExtraSeats < 0 || *c.ExtraSeats > maxExtraSlots:
		return typed.At("extra_seats", "is %d, want 0 to %d", *c.ExtraSeats, maxExtraSlots)
	case *c.GraceSeconds < 0 || *c.GraceSeconds > maxGraceSeconds:
		return typed.At("grace_seconds", "is %d, want 0 to %d", *c.GraceSeconds, maxGraceSeconds)
	case c.AskCapacity > build.MaxCapacity:
		return typed.At("ask_capacity", "is %d; the farm takes asks for at most %d actions of an epoch", c.AskCapacity, uint64(build.MaxCapacity))
	case c.MemoryBytes < 0:
		return typed.At("memory_bytes", "is %d, which is negative", c.MemoryBytes)
	case *c.WarmBytes < 0:
		return typed.At("warm_bytes", "is %d, which is negative", *c.WarmBytes)
	case c.CacheBytes < 1<<20:
		return typed.At("cache_bytes", "is %d, which is too small for a cache; want at least 1 MiB, %d", c.CacheBytes, 1<<20)
	}
	if c.Cluster != "" {
		if _, err := access.ParseCluster(c.Cluster); err != nil {
			return typed.At("cluster", "is wrong: %v", err)
		}
	}
	for _, e := range c.Endpoints {
		if !strings.Contains(e, ":") || strings.HasPrefix(e, "http://") || strings.HasPrefix(e, "https://") {
			return typed.At("endpoints", "has %q, want HOST:PORT, such as 127.0.0.1:7300", e)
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
			return typed.At(f.key, "is %s credits, which is negative", escrow.Credits(*f.value))
		}
	}
	return errors.Join(c.validateRate(), c.log().Validate(), c.watch().Validate())
}

func (c Config) log() daemon.Log {
	return daemon.Log{Path: c.LogFile, Format: c.LogFormat, Level: c.LogLevel, Limit: maxLogFileBytes}
}

func (c Config) watch() daemon.Watch {
	return daemon.Watch{Listen: c.MetricsListen, Remote: c.MetricsRemote}
}
