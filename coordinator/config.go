// Package coordinator assembles one node of a farm's cluster from Raft, the duties of a
// coordinator and the gRPC service. It owns the node's configuration and files, its
// connections to its peers, and the order in which its parts start and stop. It makes no
// decisions itself and never changes the farm state. A part starts after everything that it
// needs, and stops before it.
package coordinator

import (
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"path/filepath"

	"gavel/cas/remote"
	"gavel/coordinator/consensus"
	"gavel/coordinator/retention"
	"gavel/daemon"
	"gavel/internal/durable"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
	"gavel/verify/typed"
)

// Config is the configuration of a node, read from a JSON file. Unknown keys are refused,
// and relative paths are relative to that file.
type Config struct {
	// Name is this node's name. It must be among Peers.
	Name string `json:"name"`
	// Dir is this node's own directory, for Raft's log and snapshots, its share of the
	// beacon key and its archive. Only one process may use it at a time.
	Dir string `json:"dir"`
	// Genesis is the file with the signed genesis, the same on every node.
	Genesis string `json:"genesis"`
	// Key is this node's signing key: a file, or a KMS key by its URI.
	Key string `json:"key"`
	// ClusterKey is the cluster's signing key: a file, or a KMS URI. Every coordinator has
	// a copy. It signs checkpoints of the log and verification summaries.
	ClusterKey string `json:"cluster_key"`
	// NextClusterKey is the cluster's next signing key. It replaces ClusterKey after `gavel
	// keys rotate`, so that the log continues without a pause.
	NextClusterKey string `json:"next_cluster_key,omitempty"`
	// LogListen is the HOST:PORT on which the transparency log and the pages are served, over HTTP
	// and HTTPS; empty serves the log to other coordinators only.
	LogListen string `json:"log_listen,omitempty"`
	// LogURL is the address at which others reach LogListen; http:// and LogListen unless
	// set.
	LogURL string `json:"log_url,omitempty"`
	// HistoryStore is a bucket for old bundles of the log: s3://BUCKET[/PREFIX]?endpoint=URL. They move
	// there HistoryAfter after they were packed. That is written like Retain, and the default is "30d".
	HistoryStore string `json:"history_store,omitempty"`
	HistoryAfter string `json:"history_after,omitempty"`
	// Witnesses are asked to cosign the log's checkpoints (C2SP tlog-witness). The log does
	// not wait for a witness that does not answer.
	Witnesses []Witness `json:"witnesses,omitempty"`
	// LocalKey is the key of an account for programs of this machine that have none, such as
	// Bazel, and LocalLogKey the one that opens the logs of its builds. They build in the
	// private pool. Empty serves no such programs.
	LocalKey    string `json:"local_key,omitempty"`
	LocalLogKey string `json:"local_log_key,omitempty"`
	// LocalVerifyPPM is the chance, in millionths, that an action of those programs is built again.
	// 0 means always.
	LocalVerifyPPM uint32 `json:"local_verify_ppm,omitempty"`
	// LocalTestsOnce says that nobody runs the tests of those programs again.
	LocalTestsOnce bool `json:"local_tests_once,omitempty"`
	// LocalEarly gives those programs results that have no verdict yet.
	LocalEarly bool `json:"local_early,omitempty"`
	// LocalDirect gives those programs results of short actions straight from an idle worker, before the
	// farm has heard of them. It includes LocalEarly.
	LocalDirect bool `json:"local_direct,omitempty"`
	// SealKey is the file with this node's X25519 key, to which openings and
	// shares are encrypted.
	SealKey string `json:"seal_key"`
	// Store is the directory with the farm's blobs and logs, or a service for the blobs:
	// s3://BUCKET[/PREFIX]?endpoint=URL or grpc://HOST:PORT[/INSTANCE]. With a service, logs and
	// records are in "store" below Dir, and are mirrored.
	Store string `json:"store"`
	// Mirror says that no other coordinator names the directory Store. Without it the node has its
	// store in coordinators/NAME below it. Coordinators copy to each other what they store in either case.
	Mirror bool `json:"mirror,omitempty"`
	// Retain is how long unused blobs stay in Store: inputs, and outputs of builds that are
	// no longer in the farm state. "forever", days such as "30d" (the default), or hours
	// such as "36h".
	Retain string `json:"retain,omitempty"`
	// RetainProofs is how long after a build Store keeps what proofs need of it: actions, commands and
	// the lists of input files. It is written like Retain, and the default is "365d".
	RetainProofs string `json:"retain_proofs,omitempty"`
	// RetainLogs is how long Store keeps what a build printed. It is written like Retain, and the default is "forever".
	RetainLogs string `json:"retain_logs,omitempty"`
	// StoreSize is how much the store's directory may take: bytes such as "200GB", a share of its disk such as "25%",
	// or "unlimited" (the default). The least recently used blobs go first, also before Retain has passed.
	StoreSize string `json:"store_size,omitempty"`
	// StoreLease is how long a blob stays in spite of StoreSize after it was stored, read or reported as present.
	// The default is "3h".
	StoreLease string `json:"store_lease,omitempty"`
	// Listen is the HOST:PORT that gRPC listens on; empty is the address in Peers.
	Listen string `json:"listen,omitempty"`
	// RaftListen is the HOST:PORT that Raft listens on; empty is the address in Peers.
	RaftListen string `json:"raft_listen,omitempty"`
	// Secure refuses plain text from other machines, and never speaks it with them. Without it
	// the node also serves programs of releases that knew no TLS, and other coordinators of them.
	Secure bool `json:"secure,omitempty"`
	// TLSCertificate and TLSKey are PEM files with the operator's certificate for other programs than
	// gavel, such as Bazel. The node reads them again when they change. Without them such programs get
	// self-signed.crt in Dir.
	TLSCertificate string `json:"tls_certificate,omitempty"`
	TLSKey         string `json:"tls_key,omitempty"`
	// Peers are this node and the coordinators of the genesis. The addresses of those that joined
	// later are in the farm state.
	Peers []Peer `json:"peers"`
	// Prepared says that gavel cluster init or join made Dir. The node then need not be in the genesis,
	// and never starts with an empty Dir.
	//
	// Programs call PrepareDir for that.
	Prepared bool `json:"prepared,omitempty"`
	// Farm is a directory in whose farm.json the node keeps the addresses of all coordinators.
	Farm string `json:"farm,omitempty"`
	// LogFile is the file to which the node's log is appended; node.log in Dir unless set. "-"
	// is standard error.
	LogFile string `json:"log_file,omitempty"`
	// LogFormat is "text" (the default) or "json", and LogLevel the least important lines that
	// are written: "debug", "info" (the default), "warn" or "error".
	LogFormat string `json:"log_format,omitempty"`
	LogLevel  string `json:"log_level,omitempty"`
	// MetricsListen is the HOST:PORT on which the node answers HTTP requests for /metrics,
	// /healthz, /readyz and /debug/pprof/. Empty answers none. MetricsRemote allows an address
	// that other machines reach.
	MetricsListen string `json:"metrics_listen,omitempty"`
	MetricsRemote bool   `json:"metrics_remote,omitempty"`

	// Host is the program that runs the node.
	Host daemon.Host `json:"-"`
}

// Witness is a party outside of the farm that cosigns checkpoints of its log.
type Witness struct {
	// Name is the name of the witness's key on checkpoints.
	Name string `json:"name"`
	// Key is the file with its public key in PEM.
	Key string `json:"key"`
	// URL is the address to which add-checkpoint requests go.
	URL string `json:"url"`
}

// Peer is the address of a coordinator.
type Peer struct {
	// Name is the coordinator's name.
	Name string `json:"name"`
	// Address is the HOST:PORT of its gRPC.
	Address string `json:"address"`
	// RaftAddress is the HOST:PORT of its Raft.
	RaftAddress string `json:"raft_address"`
}

// LoadConfig reads and checks a configuration file.
func LoadConfig(path string) (Config, error) {
	var c Config
	raw, err := readBounded(path, maxConfigBytes)
	if err != nil {
		return c, fmt.Errorf("reading configuration: %w", err)
	}
	lines, err := typed.JSON(raw, &c, typed.Options{})
	if err != nil {
		return c, fmt.Errorf("reading configuration %s: %w", path, err)
	}
	base := filepath.Dir(path)
	for _, p := range []*string{&c.Dir, &c.Farm, &c.Genesis, &c.SealKey, &c.Store, &c.LogFile, &c.LocalKey, &c.LocalLogKey, &c.TLSCertificate, &c.TLSKey} {
		if *p != "" && *p != daemon.Stderr && !filepath.IsAbs(*p) && !(p == &c.Store && remote.Is(*p)) {
			*p = filepath.Join(base, *p)
		}
	}
	// A value that is not an existing file is a KMS URI and stays as it is.
	for _, key := range []*string{&c.Key, &c.ClusterKey, &c.NextClusterKey} {
		if file := filepath.Join(base, *key); *key != "" && !filepath.IsAbs(*key) && exists(file) {
			*key = file
		}
	}
	for i := range c.Witnesses {
		if key := &c.Witnesses[i].Key; *key != "" && !filepath.IsAbs(*key) {
			*key = filepath.Join(base, *key)
		}
	}
	if err := lines.Place(c.validate()); err != nil {
		return c, fmt.Errorf("configuration %s: %w", path, err)
	}
	return c, nil
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

func readBounded(path string, limit int64) ([]byte, error) {
	info, err := os.Stat(path)
	if err == nil && info.Size() > limit {
		err = fmt.Errorf("%s has %d bytes, at most %d", path, info.Size(), limit)
	}
	if err != nil {
		return nil, err
	}
	return os.ReadFile(path)
}

func (c *Config) validate() error {
	for _, f := range []struct{ key, value string }{
		{"name", c.Name}, {"dir", c.Dir}, {"genesis", c.Genesis}, {"key", c.Key}, {"cluster_key", c.ClusterKey}, {"seal_key", c.SealKey}, {"store", c.Store},
	} {
		if f.value == "" {
			return typed.At(f.key, "is missing")
		}
	}
	for i, w := range c.Witnesses {
		if u, err := url.Parse(w.URL); w.Name == "" || w.Key == "" || err != nil || u.Host == "" {
			return typed.At(fmt.Sprintf("witnesses[%d]", i), `is witness %q: want a "name", the file of a "key", and a "url" such as https://witness.example`, w.Name)
		}
	}
	if _, _, err := c.historyStore(); err != nil {
		return err
	}
	if c.TLSCertificate != "" && c.TLSKey == "" {
		return typed.At("tls_certificate", `needs the file of its key in "tls_key"`)
	}
	if c.TLSKey != "" && c.TLSCertificate == "" {
		return typed.At("tls_key", `needs the file of its certificate in "tls_certificate"`)
	}
	if remote.Is(c.Store) {
		if _, err := remote.Parse(c.Store); err != nil {
			return typed.At("store", "is invalid: %v", err)
		}
	}
	if _, err := retention.Parse(c.Retain); err != nil {
		return typed.At("retain", "is invalid: %v", err)
	}
	if _, err := c.proofsRetained(); err != nil {
		return typed.At("retain_proofs", "is invalid: %v", err)
	}
	if _, err := c.limits(); err != nil {
		return err
	}
	self := false
	for i, p := range c.Peers {
		for _, f := range []struct{ key, value string }{{"address", p.Address}, {"raft_address", p.RaftAddress}} {
			if _, _, err := net.SplitHostPort(f.value); err != nil {
				return typed.At(fmt.Sprintf("peers[%d].%s", i, f.key), "is %q, want HOST:PORT, such as 10.0.0.1:7300", f.value)
			}
		}
		self = self || p.Name == c.Name
	}
	if !self {
		return typed.At("name", "is %q, which is not among the names in \"peers\"", c.Name)
	}
	return errors.Join(c.log().Validate(), c.watch().Validate())
}

func (c *Config) log() daemon.Log {
	path := c.LogFile
	if path == "" {
		path = filepath.Join(c.Dir, "node.log")
	}
	return daemon.Log{Path: path, Format: c.LogFormat, Level: c.LogLevel, Limit: maxLogFileBytes}
}

func (c *Config) watch() daemon.Watch {
	return daemon.Watch{Listen: c.MetricsListen, Remote: c.MetricsRemote}
}

// self returns this node's own entry in Peers. validate has checked that there is one.
func (c *Config) self() Peer {
	for _, p := range c.Peers {
		if p.Name == c.Name {
			return p
		}
	}
	return Peer{}
}

// Addresses returns where others reach this node.
func (c *Config) Addresses() build.Addresses {
	at := build.Addresses{API: c.self().Address, Raft: c.self().RaftAddress}
	if u, err := url.Parse(c.logURL()); err == nil {
		at.Log = u.Host
	}
	return at
}

// PrepareDir makes the directory of a new node. Call it only before the node's key is made: a key that
// has voted must never get an empty log.
func PrepareDir(dir string) error { return consensus.Prepare(filepath.Join(dir, "raft")) }

// LoadGenesis reads a genesis file in canonical encoding and checks its signature.
func LoadGenesis(path string) (*raftfsm.Genesis, error) {
	raw, err := readBounded(path, raftfsm.MaxGenesisBytes)
	if err != nil {
		return nil, fmt.Errorf("reading genesis: %w", err)
	}
	g := new(raftfsm.Genesis)
	if err := wire.Decode(raw, g); err != nil {
		return nil, fmt.Errorf("reading genesis %s: %w", path, err)
	}
	if err := g.Validate(); err != nil {
		return nil, fmt.Errorf("reading genesis %s: %w", path, err)
	}
	return g, nil
}

// WriteGenesis writes a new genesis file. It never replaces one, because the genesis of a
// cluster cannot change. A crash leaves either no file at path or a complete one.
func WriteGenesis(path string, g *raftfsm.Genesis) error {
	if err := g.Validate(); err != nil {
		return fmt.Errorf("writing genesis: %w", err)
	}
	file := durable.File{Temp: ".genesis-*", Mode: 0o644, New: true}
	if err := file.Write(path, wire.Encode(g)); err != nil {
		return fmt.Errorf("writing genesis: %w", err)
	}
	return nil
}
