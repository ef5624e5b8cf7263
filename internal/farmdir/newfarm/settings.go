package newfarm

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"gavel/api/farmtls"
	"gavel/api/refusal"
	"gavel/internal/base/userinput"
	"gavel/internal/farmdir"
	"gavel/internal/node/daemon"
	"gavel/internal/protocol/buildsize"
	"gavel/internal/protocol/trialfarm"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/worker"
	"gavel/worker/engine"
)

// Settings is the content of up.json: the settings with which a farm was created. The file is written last, so a
// directory that contains it is a complete farm.
type Settings struct {
	// Coordinators and Workers are the numbers of nodes.
	Coordinators int `json:"coordinators"`
	Workers      int `json:"workers"`
	// Private says that the farm has no bids and no prices.
	Private bool `json:"private"`
	// Sandbox is "native", "docker" or "oci", or several with commas between, which workers take in turn.
	// It is "process" in a farm for trying gavel where no full sandbox starts.
	Sandbox string `json:"sandbox"`
	// Runtime is the OCI runtime of the sandboxes "docker" and "oci".
	Runtime string `json:"runtime,omitempty"`
	// DockerImages is docker_images of the workers with the sandbox "docker".
	DockerImages []string `json:"docker_images,omitempty"`
	// KeepSpare is spare_container of the workers with the sandbox "docker".
	KeepSpare *bool `json:"spare_container,omitempty"`
	// Treasury says what happens to the treasury's income: "keep" (the default), "burn" or "smooth".
	Treasury string `json:"treasury,omitempty"`
	// Treasurer is the value of --treasurer: the path of a public key, or "new". It is needed only while the farm is
	// created, and is not saved. A treasurer exchanges credits for real money.
	Treasurer string `json:"-"`
	// HasTreasurer says that the farm was made with a treasurer.
	HasTreasurer bool `json:"treasurer,omitempty"`
	// Colluding is the share of operators that is assumed to collude, in percent; 25 unless set.
	Colluding uint32 `json:"colluding,omitempty"`
	// WorkerTimeout is the time after which a silent worker loses its work to another, as the farm was made; "5s" unless set.
	WorkerTimeout string `json:"worker_timeout,omitempty"`
	// FinishedPrice is the price of a result that a worker has already. Unless set, workers
	// do not sell such results.
	FinishedPrice *worker.Amount `json:"finished_price,omitempty"`
	// Retain is how long the store keeps files that nobody uses; "30d" unless set.
	Retain string `json:"retain,omitempty"`
	// RetainProofs is how long the store keeps what the proofs of files need; "365d" unless set.
	RetainProofs string `json:"retain_proofs,omitempty"`
	Budget
	// VerifyPPM is the chance, in millionths, that actions of the Remote Execution API are built again
	// in a private pool. 0 means always.
	VerifyPPM uint32 `json:"verify_ppm,omitempty"`
	// TestsOnce runs the tests of Bazel and other clients of the Remote Execution API only once, without validators.
	TestsOnce bool `json:"tests_once,omitempty"`
	// Early gives clients of the Remote Execution API results that have no verdict yet.
	Early bool `json:"early,omitempty"`
	// Direct gives clients of the Remote Execution API the results of short actions straight from an idle worker. It includes Early.
	Direct bool `json:"direct,omitempty"`
	// Keyless says who on this machine may build without a key, which only a private farm allows. "always" means all
	// users, and "never" nobody. "loopback" means root and the farm's owner, while no other machine can reach the farm. No value
	// means root and the owner at any address.
	Keyless string `json:"keyless,omitempty"`
	// PublicLog shows the entries of a private farm's transparency log to all who reach the farm.
	PublicLog bool `json:"public_log,omitempty"`
	// LogFormat and LogLevel are those of all nodes.
	LogFormat string `json:"log_format,omitempty"`
	LogLevel  string `json:"log_level,omitempty"`
	// MetricsListen is the HOST:PORT at which the first coordinator serves its metrics, or empty for no metrics. The other
	// coordinators use the next ports, and the workers the ports after those. MetricsRemote allows an address that other
	// machines can reach.
	MetricsListen string `json:"metrics_listen,omitempty"`
	MetricsRemote bool   `json:"metrics_remote,omitempty"`
	// Secure has no effect, because machines always talk over TLS. Stored files may have the key.
	Secure bool `json:"secure,omitempty"`
	// TLSCertificate and TLSKey are the files of the operator's certificate for Bazel on other machines.
	TLSCertificate string `json:"tls_certificate,omitempty"`
	TLSKey         string `json:"tls_key,omitempty"`
	// Mirror is true if --mirror was given. Each coordinator then has a blob store of its own, unless the farm's
	// coordinators already share one directory.
	Mirror bool `json:"mirror,omitempty"`
	// Listen is the value of --listen, as HOST:PORT. The fields Host, GRPCPorts, RaftPorts and LogPorts are derived from
	// it.
	Listen    string `json:"listen"`
	Host      string `json:"host"`
	GRPCPorts []int  `json:"grpc_ports"`
	RaftPorts []int  `json:"raft_ports"`
	LogPorts  []int  `json:"log_ports"`
	// Misbehave says in which way a worker cheats, and Stake how much stake a worker has. Both maps are keyed by the
	// worker's number, counted from 1.
	Misbehave map[int]string        `json:"misbehave,omitempty"`
	Stake     map[int]worker.Amount `json:"stake,omitempty"`
}

// maxUpWorkers limits how many processes one machine must run.
const maxUpWorkers = 64

func (s *Settings) Validate() error {
	switch {
	case s.Coordinators < 1 || s.Coordinators > raftfsm.MaxCoordinators:
		return refusal.Malformed("%d coordinators: want 1 to %d", s.Coordinators, raftfsm.MaxCoordinators)
	case s.Workers < 1 || s.Workers > maxUpWorkers:
		return refusal.Malformed("%d workers: want 1 to %d", s.Workers, maxUpWorkers)
	}
	for _, kind := range s.sandboxes() {
		if !slices.Contains(worker.Sandboxes, kind) && !s.isTrial() {
			return refusal.Malformed("--sandbox %q: want one of %s, or process alone", kind, strings.Join(worker.Sandboxes, ", "))
		}
	}
	if s.Runtime != "" && !slices.ContainsFunc(s.sandboxes(), func(kind string) bool { return !engine.ShowsTools(kind) }) {
		return refusal.Malformed("--runtime %s: only the docker and oci sandboxes use a runtime", s.Runtime)
	}
	if s.Runtime != "" && slices.Contains(s.sandboxes(), worker.SandboxOCI) {
		if _, err := exec.LookPath(s.Runtime); err != nil {
			return refusal.Malformed("--runtime %s: there is no such program (%v): install it, or name crun or runc", s.Runtime, err)
		}
	}
	if _, _, err := s.parseListen(); err != nil {
		return err
	}
	if s.isTrial() && !s.onLoopback() {
		return refusal.Because(fmt.Errorf("--listen %s: %w", s.Listen, trialfarm.Lacks("clients on other machines")))
	}
	if s.Colluding > maxColluding {
		return refusal.Malformed("--colluding %d: want 1 to %d percent", s.Colluding, maxColluding)
	}
	if _, err := s.treasury(); err != nil {
		return refusal.Malformed("--treasury: %v", err)
	}
	if err := (daemon.Log{Format: s.LogFormat, Level: s.LogLevel}).Validate(); err != nil {
		return refusal.Because(err)
	}
	if err := cmp.Or(checkRetention(s.Retain, s.RetainProofs), s.Budget.check(), s.checkMetrics(), s.checkCertificate(), s.checkTreasurer(), s.checkWorkerTimeout(), s.checkKeyless()); err != nil {
		return err
	}
	if !s.Private && s.VerifyPPM != 0 {
		return refusal.Malformed("--verify needs --private: in a farm with prices, each requester chooses the share of builds to verify (gavel submit --verify, gavel proxy --verify)")
	}
	if !s.Private && s.TestsOnce {
		return refusal.Malformed("--tests needs --private: in a farm with prices, each requester chooses whether tests run again (gavel proxy --tests, gavel keys token --tests)")
	}
	if err := s.checkProvisional(); err != nil {
		return err
	}
	if s.Private && s.FinishedPrice != nil {
		return refusal.Malformed("--finished-price has no effect with --private, because a private farm has no prices: leave it out")
	}
	for n, kind := range s.Misbehave {
		if n < 1 || n > s.Workers {
			return refusal.Malformed("--misbehave %d=%s: there is no such worker; the workers are numbered 1 to %d", n, kind, s.Workers)
		}
	}
	return nil
}

// sandboxes returns the configured kinds of sandbox. They are assigned to the workers round-robin.
func (s *Settings) sandboxes() []string { return strings.Split(userinput.Word(s.Sandbox), ",") }

// isTrial reports whether the workers have the weak sandbox.
func (s *Settings) isTrial() bool { return userinput.Word(s.Sandbox) == trialfarm.Sandbox }

// onLoopback reports whether only this machine reaches the farm.
func (s *Settings) onLoopback() bool {
	host, port, err := s.parseListen()
	return err == nil && farmtls.Loopback(Address(host, port))
}

// sandbox returns the kind of sandbox and the OCI runtime of worker i, counted from 1.
func (s *Settings) sandbox(i int) (kind, runtime string) {
	kinds := s.sandboxes()
	if kind = kinds[(i-1)%len(kinds)]; kind != worker.SandboxNative {
		runtime = s.Runtime
	}
	return kind, runtime
}

// maxColluding is the highest share of colluding operators, in percent, that two validators can cope with. Above that
// share, the chance that a forged result passes as verified would exceed the farm's limit, which is called p_max.
const maxColluding = 30

const ppmPerPercent = 10_000

// params returns the farm's parameters, without the rule for the treasury's income.
func (s *Settings) params() build.Params {
	p := FoundingParams()
	p.AuctioneerFee = buildsize.DefaultAuctioneerFee
	p.GammaPPM = cmp.Or(s.Colluding*ppmPerPercent, p.GammaPPM)
	timeout, _ := farmdir.ParseWorkerTimeout(s.WorkerTimeout) // a wrong one is refused before a farm is made or resumed
	p.LeaseMillis = cmp.Or(timeout, p.LeaseMillis)
	if !s.Private {
		p.MillisPerMB = build.SlowLineMillisPerMB
	}
	return p
}

func (s *Settings) checkWorkerTimeout() error {
	_, err := farmdir.ParseWorkerTimeout(s.WorkerTimeout)
	return err
}

// treasury is the rule for the treasury's income.
func (s *Settings) treasury() (build.TreasuryRule, error) {
	if s.Treasury == "" {
		return build.TreasuryKeep, nil
	}
	return build.ParseTreasuryRule(s.Treasury)
}

// ReadSettings reads up.json from dir. It returns nil and no error if the file does not exist.
func ReadSettings(dir farmdir.Dir) (*Settings, error) {
	raw, err := farmdir.ReadFile(dir.Settings(), farmdir.MaxFarmFileBytes)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("reading the farm's settings: %w", err)
	}
	s := new(Settings)
	if _, err := userinput.JSON(raw, s, userinput.Options{MoreKeys: true}); err != nil {
		return nil, fmt.Errorf("reading %s: %w", dir.Settings(), err)
	}
	return s, nil
}

// Resume updates the saved settings s for another start of the farm. It copies from want the settings that may change,
// and returns an error if want changes any other. given reports whether a flag was on the command line.
func (s *Settings) Resume(dir farmdir.Dir, want *Settings, given func(flag string) bool) error {
	if err := want.checkWorkerTimeout(); err != nil {
		return err
	}
	if given("worker-timeout") && s.params().LeaseMillis != want.params().LeaseMillis {
		return refusal.Because(fmt.Errorf("the farm in %s was made with another --worker-timeout: nothing was done. Leave the flag out, and then run gavel cluster rules --worker-timeout %s", dir, want.WorkerTimeout))
	}
	s.Sandbox, want.Sandbox = userinput.Word(s.Sandbox), userinput.Word(want.Sandbox)
	for _, f := range []struct {
		name      string
		was, want any
	}{
		{"coordinators", s.Coordinators, want.Coordinators}, {"workers", s.Workers, want.Workers},
		{"private", s.Private, want.Private}, {"sandbox", s.Sandbox, want.Sandbox}, {"runtime", s.Runtime, want.Runtime},
		{"treasury", cmp.Or(s.Treasury, build.TreasuryKeep.String()), want.Treasury},
		{"colluding", s.params().GammaPPM / ppmPerPercent, want.params().GammaPPM / ppmPerPercent},
	} {
		if given(f.name) && f.was != f.want {
			return refusal.Because(fmt.Errorf("the farm in %s was made with --%s=%v, which cannot change to %v: nothing was done. Leave the flag out, or make another farm with --farm", dir, f.name, f.was, f.want))
		}
	}
	if err := s.keepsTreasurer(dir, want.Treasurer); err != nil {
		return err
	}
	s.Mirror = s.Mirror || want.Mirror
	if given("misbehave") {
		s.Misbehave = want.Misbehave
	}
	if given("finished-price") {
		s.FinishedPrice = want.FinishedPrice
	}
	if given("retain") {
		s.Retain = want.Retain
	}
	if given("retain-proofs") {
		s.RetainProofs = want.RetainProofs
	}
	s.Budget.resume(&want.Budget, given)
	if given("verify") {
		s.VerifyPPM = want.VerifyPPM
	}
	if given("tests") {
		s.TestsOnce = want.TestsOnce
	}
	if given("early") {
		s.Early = want.Early
	}
	if given("direct") {
		s.Direct = want.Direct
	}
	if given("public-log") {
		s.PublicLog = want.PublicLog
	}
	if given("log-format") {
		s.LogFormat = want.LogFormat
	}
	if given("log-level") {
		s.LogLevel = want.LogLevel
	}
	if given("metrics-listen") {
		s.MetricsListen = want.MetricsListen
	}
	if given("metrics-remote") {
		s.MetricsRemote = want.MetricsRemote
	}
	if given("tls-certificate") {
		s.TLSCertificate = want.TLSCertificate
	}
	if given("tls-key") {
		s.TLSKey = want.TLSKey
	}
	s.resumeKeyless(want, given("keyless"))
	if given("listen") && want.Listen != s.Listen {
		s.Listen, s.Host, s.GRPCPorts, s.RaftPorts, s.LogPorts = want.Listen, "", nil, nil, nil
	}
	return s.Validate()
}

// ChoosePorts chooses the coordinators' ports, unless they were chosen before. If the farm listens on all addresses, it
// also sets Host anew at each start, because the machine's address may have changed.
func (s *Settings) ChoosePorts() error {
	host, port, err := s.parseListen()
	if err != nil {
		return err
	}
	if unspecified(host) {
		if host, err = ownAddress(); err != nil {
			return err
		}
		s.Host = host
	}
	if len(s.GRPCPorts) > 0 && len(s.LogPorts) > 0 {
		return nil
	}
	s.Host = host
	if port == 0 {
		return s.pickPorts()
	}
	s.GRPCPorts, s.RaftPorts, s.LogPorts = nil, nil, nil
	for i := range s.Coordinators {
		s.GRPCPorts = append(s.GRPCPorts, port+i)
		s.RaftPorts = append(s.RaftPorts, port+100+i+1)
		s.LogPorts = append(s.LogPorts, port+200+i+1)
	}
	return nil
}

// Endpoints returns the gRPC address (HOST:PORT) of each coordinator.
func (s *Settings) Endpoints() (out []string) {
	for _, port := range s.GRPCPorts {
		out = append(out, Address(s.Host, port))
	}
	return out
}

// parseListen reads --listen.
func (s *Settings) parseListen() (host string, port int, err error) {
	host, text, err := net.SplitHostPort(s.Listen)
	port, convErr := strconv.Atoi(text)
	if err != nil || convErr != nil || port < 0 {
		return "", 0, refusal.Malformed("--listen %q: want HOST:PORT, such as 192.0.2.1:7300", s.Listen)
	}
	if port+200+s.Coordinators > 65535 {
		return "", 0, refusal.Malformed("--listen %q: the port is too high, because Raft and the log use ports up to %d above it. Give HOST:PORT with a lower port", s.Listen, 200+s.Coordinators)
	}
	if host == "" {
		host = "127.0.0.1"
	}
	return host, port, nil
}

// Free ports are chosen below the range that Linux uses for outgoing connections, so that they
// are still free when the farm starts again.
const (
	pickFrom = 15_000
	pickTo   = 32_000
)

func (s *Settings) pickPorts() error {
	s.GRPCPorts, s.RaftPorts, s.LogPorts = nil, nil, nil
	start := rand.IntN(pickTo - pickFrom)
	for i := range pickTo - pickFrom {
		port := pickFrom + (start+i)%(pickTo-pickFrom)
		if isFree(Address(s.bindHost(), port)) != nil {
			continue
		}
		switch {
		case len(s.GRPCPorts) < s.Coordinators:
			s.GRPCPorts = append(s.GRPCPorts, port)
		case len(s.RaftPorts) < s.Coordinators:
			s.RaftPorts = append(s.RaftPorts, port)
		default:
			if s.LogPorts = append(s.LogPorts, port); len(s.LogPorts) == s.Coordinators {
				return nil
			}
		}
	}
	return fmt.Errorf("cannot find %d free ports on %s", 3*s.Coordinators, s.Host)
}

func isFree(address string) error {
	l, err := net.Listen("tcp", address)
	if err != nil {
		return err
	}
	return l.Close()
}

func Address(host string, port int) string { return net.JoinHostPort(host, strconv.Itoa(port)) }

// PortTimeout is how long to wait for a port that is in use. The system releases a port only a moment after its
// process has ended.
const PortTimeout = 3 * time.Second

// cannotListen returns an error that explains why listening on address failed, and names the flag that selects another
// address.
func cannotListen(address string, err error, flag string) error {
	if errors.Is(err, syscall.EADDRNOTAVAIL) {
		return refusal.Because(fmt.Errorf("cannot listen on %s, because this machine does not have that address. Nothing was started. Give an address of this machine with %s", address, flag))
	}
	return refusal.Because(fmt.Errorf("cannot listen on %s: %w. Nothing was started. Stop the program that uses this port, or choose other ports with %s", address, rootCause(err), flag))
}

// CheckPorts returns an error if another program listens on one of the ports.
func (s *Settings) CheckPorts(maxWait time.Duration) error {
	deadline := time.Now().Add(maxWait)
	check := func(address, advice string) error {
		for {
			err := isFree(address)
			if err == nil {
				return nil
			}
			if time.Now().After(deadline) {
				return cannotListen(address, err, advice)
			}
			time.Sleep(50 * time.Millisecond)
		}
	}
	for _, port := range slices.Concat(s.GRPCPorts, s.RaftPorts) {
		if err := check(Address(s.bindHost(), port), "--listen HOST:PORT (port 0 picks free ones)"); err != nil {
			return err
		}
	}
	for i := range s.Coordinators + s.Workers {
		if s.MetricsListen == "" {
			break
		}
		if err := check(s.metricsOf(i), "--metrics-listen HOST:PORT"); err != nil {
			return err
		}
	}
	return nil
}

// rootCause returns the system's message, such as "address already in use".
func rootCause(err error) error {
	if call, ok := errors.AsType[*os.SyscallError](err); ok {
		return call.Err
	}
	return err
}

// checkProvisional returns an error if --early or --direct is used without --private. Only a private farm may deliver
// results before they are verified.
func (s *Settings) checkProvisional() error {
	if !s.Private && s.Early {
		return refusal.Malformed("--early needs --private: a farm with untrusted workers delivers results only after they are verified")
	}
	if !s.Private && s.Direct {
		return refusal.Malformed("--direct needs --private: a farm with untrusted workers delivers results only after they are verified")
	}
	return nil
}
