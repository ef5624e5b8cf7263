// Package coordinator assembles one node of a farm's cluster from Raft, the duties of a coordinator
// and the gRPC service. It owns the node's configuration and files, its connections to its peers, and
// the order in which its parts start and stop. It makes no decisions itself and never changes the farm
// state. Each part starts after its dependencies and stops before them.
package coordinator

import (
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"path/filepath"

	"gavel/api/farmtls"
	"gavel/cas/remote"
	"gavel/coordinator/consensus"
	"gavel/internal/base/durable"
	"gavel/internal/base/userinput"
	"gavel/internal/node/daemon"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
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
	// ClusterKey is the cluster's signing key: a file, or a KMS URI. Every coordinator has a copy. The key
	// signs checkpoints of the log and verification summaries.
	ClusterKey string `json:"cluster_key"`
	// NextClusterKey is the cluster's next signing key. It replaces ClusterKey after `gavel
	// keys rotate`, so that the log continues without a pause.
	NextClusterKey string `json:"next_cluster_key,omitempty"`
	// LogListen is the HOST:PORT on which the transparency log and the pages are served, over HTTP
	// and HTTPS. If it is empty, the log is served to other coordinators only.
	LogListen string `json:"log_listen,omitempty"`
	// LogURL is the address at which others reach LogListen. The default is http://
	// followed by LogListen.
	LogURL string `json:"log_url,omitempty"`
	// PublicLog shows the entries of a private farm's log to all who reach the node. Without it only members read
	// them. The log of a farm with an open pool with prices is always public.
	PublicLog bool `json:"public_log,omitempty"`
	// HistoryStore is a bucket for old bundles of the log: s3://BUCKET[/PREFIX]?endpoint=URL. HistoryAfter
	// is the age at which a packed bundle moves to that bucket. It has the same format as Retain, and the
	// default is "30d".
	HistoryStore string `json:"history_store,omitempty"`
	HistoryAfter string `json:"history_after,omitempty"`
	// Witnesses are asked to cosign the log's checkpoints (C2SP tlog-witness). The log does
	// not wait for a witness that does not answer.
	Witnesses []Witness `json:"witnesses,omitempty"`
	// LocalKey is the account key for programs on this machine that have no key of their
	// own, such as Bazel. LocalLogKey decrypts the logs of that account's builds. These
	// programs build in the private pool. Without LocalKey the node does not serve them.
	LocalKey    string `json:"local_key,omitempty"`
	LocalLogKey string `json:"local_log_key,omitempty"`
	// Keyless lets all users of this machine use LocalKey. A load balancer or tunnel on this machine then lets everybody
	// build. Without Keyless only root and the node's own user may, and gavel cluster status warns if other machines reach the node.
	Keyless bool `json:"keyless,omitempty"`
	// LocalVerifyPPM is the chance, in millionths, that an action of a program that uses LocalKey
	// is built again. 0 means always.
	LocalVerifyPPM uint32 `json:"local_verify_ppm,omitempty"`
	// LocalTestsOnce turns off the second run of tests for programs that use LocalKey.
	LocalTestsOnce bool `json:"local_tests_once,omitempty"`
	// LocalEarly returns a result as soon as its builder has finished, before validators have checked it.
	// Programs that use LocalKey then get such results, and so do tokens and proxies with --early.
	LocalEarly bool `json:"local_early,omitempty"`
	// LocalDirect sends short actions of clients that take early results straight to an idle worker. The result
	// is returned before the farm records the build. LocalDirect implies LocalEarly.
	LocalDirect bool `json:"local_direct,omitempty"`
	// SealKey is the file with this node's X25519 key, to which openings and
	// shares are encrypted.
	SealKey string `json:"seal_key"`
	// Store is the directory with the farm's blobs and logs, or a service for the blobs:
	// s3://BUCKET[/PREFIX]?endpoint=URL or grpc://HOST:PORT[/INSTANCE]. With a service, logs and
	// records are in "store" below Dir, and are mirrored.
	Store string `json:"store"`
	// Mirror says that no other coordinator uses the directory Store. If Mirror is false, the node keeps
	// its store in the subdirectory coordinators/NAME. Coordinators copy their data to each other in
	// either case.
	Mirror bool `json:"mirror,omitempty"`
	// Retain is how long unused blobs stay in Store: inputs, and outputs of builds that are
	// no longer in the farm state. Write "forever", days such as "30d" (the default), or
	// hours such as "36h". Retain, RetainProofs, RetainLogs and StoreLease set the whole farm's
	// periods, where the longest counts. A node without one of these keys follows the farm.
	Retain string `json:"retain,omitempty"`
	// RetainProofs is how long after a build Store keeps the data that proofs need: actions, commands and
	// input file lists. It has the same format as Retain, and the default is "365d".
	RetainProofs string `json:"retain_proofs,omitempty"`
	// RetainLogs is how long Store keeps build logs. It has the same format as Retain, and the default is "forever".
	RetainLogs string `json:"retain_logs,omitempty"`
	// StoreSize is the size limit of the store's directory: bytes such as "200GB", a share of its disk such as "25%",
	// or "unlimited" (the default). The least recently used blobs are evicted first, even before Retain has passed.
	StoreSize string `json:"store_size,omitempty"`
	// StoreLease is how long a blob is safe from eviction after it was stored, read or reported as present.
	// Above 102% of StoreSize, the largest holder loses leased blobs too. The default is "3h".
	StoreLease string `json:"store_lease,omitempty"`
	// Listen is the HOST:PORT that gRPC listens on. The default is this node's address in Peers.
	Listen string `json:"listen,omitempty"`
	// RaftListen is the HOST:PORT that Raft listens on. The default is this
	// node's Raft address in Peers.
	RaftListen string `json:"raft_listen,omitempty"`
	// PublicAddress is the HOST:PORT of a load balancer in front of all coordinators. The pages' URL may follow after a
	// comma, as in "farm.example:7300,https://farm.example:30501". By default the pages are at HOST, on the port of
	// LogListen. The self-signed certificate, links, workers' invitations and gavel bazelrc then name these addresses.
	// Give all coordinators the same value.
	PublicAddress string `json:"public_address,omitempty"`
	// Secure has no effect, because machines always talk over TLS. Stored files may have the key.
	Secure bool `json:"secure,omitempty"`
	// TLSCertificate and TLSKey are PEM files with the operator's certificate for programs other than
	// gavel, such as Bazel. The node reloads the files when they change. If they are not set, the node
	// presents self-signed.crt in Dir to such programs.
	TLSCertificate string `json:"tls_certificate,omitempty"`
	TLSKey         string `json:"tls_key,omitempty"`
	// Peers lists this node and the coordinators of the genesis. The addresses of coordinators
	// that joined later are in the farm state.
	Peers []Peer `json:"peers"`
	// Prepared says that gavel cluster init or join created Dir. The node then need not be in the genesis,
	// and never starts with an empty Dir.
	//
	// Go programs prepare Dir with PrepareDir.
	Prepared bool `json:"prepared,omitempty"`
	// Farm is a farm's directory. The node keeps all coordinators' addresses up to date in that
	// directory's farm.json.
	Farm string `json:"farm,omitempty"`
	// LogFile is the file to which the node's log is appended. The default is node.log in Dir,
	// and "-" is standard error.
	LogFile string `json:"log_file,omitempty"`
	// LogFormat is "text" (the default) or "json". LogLevel is the lowest level that is
	// logged: "debug", "info" (the default), "warn" or "error".
	LogFormat string `json:"log_format,omitempty"`
	LogLevel  string `json:"log_level,omitempty"`
	// MetricsListen is the HOST:PORT on which the node answers HTTP requests for /metrics, /healthz,
	// /readyz and /debug/pprof/. If it is empty, these paths are not served. MetricsRemote allows
	// MetricsListen to be an address that other machines can reach.
	MetricsListen string `json:"metrics_listen,omitempty"`
	MetricsRemote bool   `json:"metrics_remote,omitempty"`

	// Host is the program that runs the node.
	Host daemon.Host `json:"-"`
}

// Witness is a party outside of the farm that cosigns checkpoints of its log.
type Witness struct {
	// Name is the name of the witness's key on checkpoints.
	Name string `json:"name"`
	// Key is the PEM file with the witness's public key.
	Key string `json:"key"`
	// URL is the address to which add-checkpoint requests go.
	URL string `json:"url"`
}

// Peer is the address of a coordinator.
type Peer struct {
	// Name is the coordinator's name.
	Name string `json:"name"`
	// Address is the HOST:PORT of the coordinator's gRPC server.
	Address string `json:"address"`
	// RaftAddress is the HOST:PORT on which the coordinator's Raft listens.
	RaftAddress string `json:"raft_address"`
}

// LoadConfig reads and checks a configuration file.
func LoadConfig(path string) (Config, error) {
	var c Config
	raw, err := readBounded(path, maxConfigBytes)
	if err != nil {
		return c, fmt.Errorf("reading configuration: %w", err)
	}
	lines, err := userinput.JSON(raw, &c, userinput.Options{})
	if err != nil {
		return c, fmt.Errorf("reading configuration %s: %w", path, err)
	}
	base := filepath.Dir(path)
	for _, p := range []*string{&c.Dir, &c.Farm, &c.Genesis, &c.SealKey, &c.Store, &c.LogFile, &c.LocalKey, &c.LocalLogKey, &c.TLSCertificate, &c.TLSKey} {
		if *p != "" && *p != daemon.Stderr && !filepath.IsAbs(*p) && !(p == &c.Store && remote.Is(*p)) {
			*p = filepath.Join(base, *p)
		}
	}
	// Make a relative key path absolute only if the file exists. Any other value may be a KMS URI, and stays
	// as it is.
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
		err = fmt.Errorf("%s has %d bytes, at most %d are allowed", path, info.Size(), limit)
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
			return userinput.At(f.key, "is missing")
		}
	}
	for i, w := range c.Witnesses {
		if u, err := url.Parse(w.URL); w.Name == "" || w.Key == "" || err != nil || u.Host == "" {
			return userinput.At(fmt.Sprintf("witnesses[%d]", i), `is witness %q: want a "name", the file of a "key", and a "url" such as https://witness.example`, w.Name)
		}
	}
	if _, _, err := c.historyStore(); err != nil {
		return err
	}
	if _, err := c.public(); err != nil {
		return err
	}
	if c.TLSCertificate != "" && c.TLSKey == "" {
		return userinput.At("tls_certificate", `needs the file of its key in "tls_key"`)
	}
	if c.TLSKey != "" && c.TLSCertificate == "" {
		return userinput.At("tls_key", `needs the file of its certificate in "tls_certificate"`)
	}
	if remote.Is(c.Store) {
		if _, err := remote.Parse(c.Store); err != nil {
			return userinput.At("store", "is invalid: %v", err)
		}
	}
	if _, err := c.retentionKeys(); err != nil {
		return err
	}
	if _, err := c.storeSize(); err != nil {
		return err
	}
	self := false
	for i, p := range c.Peers {
		for _, f := range []struct{ key, value string }{{"address", p.Address}, {"raft_address", p.RaftAddress}} {
			if _, _, err := net.SplitHostPort(f.value); err != nil {
				return userinput.At(fmt.Sprintf("peers[%d].%s", i, f.key), "is %q, want HOST:PORT, such as 10.0.0.1:7300", f.value)
			}
		}
		self = self || p.Name == c.Name
	}
	if !self {
		return userinput.At("name", "is %q, which is not among the names in \"peers\"", c.Name)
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

// Addresses returns the addresses at which others reach this node.
func (c *Config) Addresses() build.Addresses {
	at := build.Addresses{API: c.self().Address, Raft: c.self().RaftAddress}
	if u, err := url.Parse(c.logURL()); err == nil {
		at.Log = u.Host
	}
	return at
}

// Reachable reports whether other machines can reach the node, that is, whether its listen address or its address in
// Peers is not a loopback address.
func (c *Config) Reachable() bool {
	return !farmtls.Loopback(c.self().Address) || c.Listen != "" && !farmtls.Loopback(c.Listen)
}

// PrepareDir creates a new node's directory with an empty Raft log and an empty record of answers. Call it only
// before the node's key is created. A node that has voted must never restart with an empty log, because it could
// vote twice in one election.
func PrepareDir(dir string) error {
	if err := consensus.Prepare(filepath.Join(dir, "raft")); err != nil {
		return err
	}
	return prepareAnswers(dir)
}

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

// WriteGenesis writes a new genesis file. It never overwrites an existing file, because the genesis of
// a cluster cannot change. A crash leaves either no file at path or a complete one.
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
