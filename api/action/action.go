// Package action is how a build is written as a REAPI Action and Command, read
// back, and stated in a provenance. It stores, fetches and runs nothing. It
// keeps two invariants: what Encode writes Decode reads, byte for byte the same
// again; and Provenance is a function of the action, the record and the result
// alone, so that the worker that signs and every coordinator that checks derive
// the same statement.
package action

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"gavel/cas"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/verify/attest"
)

// SourceDateEpoch is the time of every input and of SOURCE_DATE_EPOCH, unless
// the build's own environment says otherwise: 1980-01-01 UTC in seconds, the
// earliest that a zip archive can hold.
const SourceDateEpoch = 315_532_800

// LaterInputEpoch is the time of every input of an Action with LaterInputs: two days
// after SourceDateEpoch, which is 1979 west of Greenwich, where zip refuses it.
const LaterInputEpoch = SourceDateEpoch + 2*24*60*60

// The platform properties there are. Limits are decimal numbers.
const (
	propertyRoot   = "root"   // "host" or an image's config digest
	propertyMemory = "memory" // bytes
	propertyCPUs   = "cpus"   // CPUs, at most three decimals
	propertyPids   = "pids"   // processes
	propertyDisk   = "disk"   // bytes
	propertySource = "source" // git+URL@COMMIT: the commit whose tree the input root is
	// propertyOutputs is "anew" where an output that lies among the inputs, and that
	// the command does not touch, counts as not made.
	propertyOutputs = "outputs"
	outputsAnew     = "anew"
	// propertyInputs is "later" where inputs are dated from LaterInputEpoch.
	propertyInputs = "inputs"
	inputsLater    = "later"
	propertyAnnex  = "annex" // annexStreams, or annexReports for a test
	annexStreams   = "streams"
	annexReports   = "reports"
	// propertyPaths is "root" where outputs are relative to the input root.
	propertyPaths  = "paths"
	pathsRoot      = "root"
	propertyReport = "report" // once for each of Reports
	// propertyScratch is "disk" where the command writes to the worker's disk.
	propertyScratch = "scratch"
	scratchDisk     = "disk"
)

// withheldSalt begins the salt of an action whose command and environment its
// requester withholds from what is published; 32 random bytes follow. Workers and
// coordinators see all of it, as they see the action. Other salts mean nothing here.
const withheldSalt = "gavel/v1/withheld\x00"

// ErrMalformed is wrapped where an action cannot be built as it is written: its
// requester must write it differently.
var ErrMalformed = errors.New("not an action this farm can build")

// Action is what is to be built. Zero limits mean the sandbox's defaults.
type Action struct {
	Digest    cas.Digest // of the encoded Action; set by Encode and Decode
	Command   cas.Digest // of the encoded Command; set by Encode and Decode
	InputRoot cas.Digest // of the root Directory

	Argv          []string
	Env           []attest.EnvVar // sorted by name, none twice
	Outputs       []string        // clean relative paths, sorted, none twice
	WorkDir       string          // clean and relative to the input root; empty is the root
	Root          string          // "host" or an image's config digest
	TimeoutMillis int64
	Limits        attest.Limits
	Source        string // attest.ParseSource's form; empty for none
	// Dependencies are the packages among the inputs, sorted by URL, and DependencyRoot the
	// directory that has them. If it is set, the input root is as attest.SourceDir says. Workers
	// that do not know it refuse the action, so it is for farms under build.RulesDependencies.
	Dependencies   []attest.Dependency
	DependencyRoot cas.Digest
	// Anew says that an output which lies among the inputs counts as made only if the
	// command touches it. Actions of releases that did not know it go on without.
	Anew bool
	// LaterInputs says that inputs are dated from LaterInputEpoch, not from
	// SourceDateEpoch. Workers that do not know it refuse the action, so it is for farms
	// under build.RulesStated.
	LaterInputs bool
	// Salt is random where command and environment are withheld from the published
	// provenance, which then holds a commitment under it; nil where they are not.
	Salt *[32]byte
	// Silo, unless empty, tells this action from others that are the same in all else. It is the salt of the encoded
	// action, unless Salt is set.
	Silo string
	// Annexed says that a run leaves an annex (docs/reference/PROTOCOL.md, 7.10), that the command need not make its
	// outputs, and that it gets SIGTERM and a grace at its time limit. It is for farms under build.RuleAnnex.
	Annexed bool
	// Test says that all outputs are reports: they stand in the annex, and only the exit status is compared.
	// It needs Annexed.
	Test bool
	// OutputsAtRoot says that Outputs are relative to the input root and not to WorkDir, and that "." may be
	// one. It needs Annexed.
	OutputsAtRoot bool
	// Reports are paths beside Outputs, sorted, that the command may make. They stand in the annex and are not compared.
	// The command must make its Outputs then. They need Annexed, and exclude Test, whose Outputs are its reports.
	Reports []string
	// OnDisk says that what the command writes lies on the worker's disk, and not in its memory. It is for farms under rules 9.
	OnDisk bool

	command []byte // the encoded Command, of an action with a Salt
	asked   *asked // nil unless it is a client's, and Annexed
}

// InputEpoch is the time of the inputs, in seconds since 1970, but for those whose own
// order in time matters.
func (a *Action) InputEpoch() int64 {
	if a.LaterInputs {
		return LaterInputEpoch
	}
	return SourceDateEpoch
}

// Withheld opens the commitment that stands for the command in the provenance of
// an encoded or decoded action; nil where it is not withheld.
func (a *Action) Withheld() *attest.Withheld {
	if a.Salt == nil {
		return nil
	}
	return &attest.Withheld{Salt: *a.Salt, Command: a.command}
}

// Encode returns the REAPI messages, canonical, and sets their digests.
func (a *Action) Encode() (action, command []byte, err error) {
	if err := a.validate(); err != nil {
		return nil, nil, fmt.Errorf("%w: %w", ErrMalformed, err)
	}
	c := &repb.Command{Arguments: a.Argv, OutputPaths: a.Outputs, WorkingDirectory: a.WorkDir}
	for _, v := range a.Env {
		c.EnvironmentVariables = append(c.EnvironmentVariables, &repb.Command_EnvironmentVariable{Name: v.Name, Value: v.Value})
	}
	marshal := proto.MarshalOptions{Deterministic: true}
	if command, err = marshal.Marshal(c); err != nil {
		return nil, nil, fmt.Errorf("encoding command: %w", err)
	}
	a.Command, a.command = digestOf(command), command
	m := &repb.Action{
		CommandDigest: a.Command.Proto(), InputRootDigest: a.InputRoot.Proto(), Platform: a.platform(),
		Timeout: durationpb.New(time.Duration(a.TimeoutMillis) * time.Millisecond),
	}
	if m.Salt = []byte(a.Silo); a.Salt != nil {
		m.Salt = append([]byte(withheldSalt), a.Salt[:]...)
	}
	if action, err = marshal.Marshal(m); err != nil {
		return nil, nil, fmt.Errorf("encoding action: %w", err)
	}
	a.Digest = digestOf(action)
	return action, command, nil
}

func digestOf(raw []byte) cas.Digest { return cas.OfSum(sha256.Sum256(raw), int64(len(raw))) }

// platform lists the properties, sorted by name.
func (a *Action) platform() *repb.Platform {
	p := &repb.Platform{}
	add := func(name, value string) {
		p.Properties = append(p.Properties, &repb.Platform_Property{Name: name, Value: value})
	}
	number := func(name string, value int64) {
		if value != 0 {
			add(name, strconv.FormatInt(value, 10))
		}
	}
	if a.Test {
		add(propertyAnnex, annexReports)
	} else if a.Annexed {
		add(propertyAnnex, annexStreams)
	}
	if a.Limits.CPUMillis != 0 {
		add(propertyCPUs, (escrow.Credits(a.Limits.CPUMillis) * 1000).String()) // exact decimals with six places
	}
	if a.DependencyRoot != (cas.Digest{}) {
		add(propertyDependencies, a.DependencyRoot.String())
	}
	for _, d := range a.Dependencies {
		add(propertyDependency, listed(d))
	}
	number(propertyDisk, a.Limits.DiskBytes)
	if a.LaterInputs {
		add(propertyInputs, inputsLater)
	}
	number(propertyMemory, a.Limits.MemoryBytes)
	if a.Anew {
		add(propertyOutputs, outputsAnew)
	}
	if a.OutputsAtRoot {
		add(propertyPaths, pathsRoot)
	}
	number(propertyPids, a.Limits.Pids)
	for _, path := range a.Reports {
		add(propertyReport, path)
	}
	add(propertyRoot, a.Root)
	number(propertyRows, int64(a.Rows()))
	if a.OnDisk {
		add(propertyScratch, scratchDisk)
	}
	if a.Source != "" {
		add(propertySource, a.Source)
	}
	return p
}

// CommandDigest reads which command an encoded action is for, so that it can be fetched.
func CommandDigest(action []byte) (cas.Digest, error) {
	var m repb.Action
	if err := cas.Unmarshal(action, &m); err != nil {
		return cas.Digest{}, fmt.Errorf("%w: not a REAPI Action: %w", ErrMalformed, err)
	}
	d, err := cas.FromProto(m.CommandDigest)
	if err != nil {
		return cas.Digest{}, fmt.Errorf("%w: command: %w", ErrMalformed, err)
	}
	return d, nil
}

// ReadCommand reads the arguments and the environment of an encoded command alone.
func ReadCommand(command []byte) (argv []string, env []attest.EnvVar, err error) {
	var c repb.Command
	if err := cas.Unmarshal(command, &c); err != nil {
		return nil, nil, fmt.Errorf("%w: not a REAPI Command: %w", ErrMalformed, err)
	}
	for _, v := range c.EnvironmentVariables {
		env = append(env, attest.EnvVar{Name: v.Name, Value: v.Value})
	}
	return c.Arguments, env, nil
}

// Decode reads an action and its command. Errors wrap ErrMalformed.
func Decode(action, command []byte) (*Action, error) {
	a := &Action{Digest: digestOf(action), Command: digestOf(command), command: command}
	if err := a.decode(action, command); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrMalformed, err)
	}
	return a, nil
}

func (a *Action) decode(action, command []byte) error {
	var m repb.Action
	var c repb.Command
	if err := cas.Unmarshal(action, &m); err != nil {
		return fmt.Errorf("not a REAPI Action: %w", err)
	}
	if err := cas.Unmarshal(command, &c); err != nil {
		return fmt.Errorf("not a REAPI Command: %w", err)
	}
	named, err := cas.FromProto(m.CommandDigest)
	if err != nil {
		return fmt.Errorf("command: %w", err)
	}
	if named != a.Command {
		return fmt.Errorf("the action names command %s, this is %s", named, a.Command)
	}
	if a.InputRoot, err = cas.FromProto(m.InputRootDigest); err != nil {
		return fmt.Errorf("input root: %w", err)
	}
	a.WorkDir = c.WorkingDirectory
	if a.Argv, a.Env, err = ReadCommand(command); err != nil {
		return err
	}
	if a.Outputs = c.OutputPaths; len(a.Outputs) == 0 {
		//lint:ignore SA1019 clients of REAPI 2.0 have two lists, each sorted
		a.Outputs = slices.Concat(c.GetOutputFiles(), c.GetOutputDirectories())
		slices.Sort(a.Outputs)
	}
	platform := m.Platform
	if platform == nil {
		//lint:ignore SA1019 clients of REAPI 2.0 put it here
		platform = c.GetPlatform()
	}
	if err := a.readPlatform(platform); err != nil {
		return err
	}
	if err := a.readSalt(m.Salt); err != nil {
		return err
	}
	if m.Timeout == nil || !m.Timeout.IsValid() {
		return errors.New("the timeout is missing or malformed")
	}
	a.TimeoutMillis = m.Timeout.AsDuration().Milliseconds()
	return a.validate()
}

func (a *Action) readSalt(salt []byte) error {
	rest, ok := bytes.CutPrefix(salt, []byte(withheldSalt))
	if !ok {
		a.Silo = string(salt)
		return nil
	}
	a.Salt = new([32]byte)
	if len(rest) != len(a.Salt) {
		return fmt.Errorf("a salt of %d bytes that withholds the command, want %d", len(rest), len(a.Salt))
	}
	*a.Salt = [32]byte(rest)
	return nil
}

func (a *Action) readPlatform(platform *repb.Platform) error {
	seen := make(map[string]bool)
	for _, p := range platform.GetProperties() {
		if seen[p.Name] && p.Name != propertyDependency && p.Name != propertyReport {
			return fmt.Errorf("platform property %q is given twice", p.Name)
		}
		seen[p.Name] = true
		var err error
		switch p.Name {
		case propertyRoot:
			a.Root = p.Value
		case propertySource:
			a.Source = p.Value
		case propertyMemory:
			a.Limits.MemoryBytes, err = bytesOf(p.Value)
		case propertyPids:
			a.Limits.Pids, err = positive(p.Value)
		case propertyDisk:
			a.Limits.DiskBytes, err = bytesOf(p.Value)
		case propertyCPUs:
			a.Limits.CPUMillis, err = thousandths(p.Value)
		case propertyOutputs:
			if a.Anew = p.Value == outputsAnew; !a.Anew {
				err = fmt.Errorf("%q: want %s", p.Value, outputsAnew)
			}
		case propertyInputs:
			if a.LaterInputs = p.Value == inputsLater; !a.LaterInputs {
				err = fmt.Errorf("%q: want %s", p.Value, inputsLater)
			}
		case propertyAnnex:
			if a.Annexed, a.Test = true, p.Value == annexReports; !a.Test && p.Value != annexStreams {
				err = fmt.Errorf("%q: want %s or %s", p.Value, annexStreams, annexReports)
			}
		case propertyPaths:
			if a.OutputsAtRoot = p.Value == pathsRoot; !a.OutputsAtRoot {
				err = fmt.Errorf("%q: want %s", p.Value, pathsRoot)
			}
		case propertyReport:
			a.Reports = append(a.Reports, p.Value)
		case propertyScratch:
			if a.OnDisk = p.Value == scratchDisk; !a.OnDisk {
				err = fmt.Errorf("%q: want %s", p.Value, scratchDisk)
			}
		case propertyRows:
			if n := a.Rows(); n == 0 || strconv.Itoa(n) != p.Value {
				err = fmt.Errorf("%q does not fit the command", p.Value)
			}
		case propertyDependencies:
			a.DependencyRoot, err = cas.ParseDigest(p.Value)
		case propertyDependency:
			err = a.readDependency(p.Value)
		default:
			err = errors.New("this farm knows root, memory, cpus, pids, disk, inputs, outputs, source, dependencies and dependency")
		}
		if err != nil {
			return fmt.Errorf("platform property %q: %w", p.Name, err)
		}
	}
	return nil
}

func bytesOf(s string) (int64, error) {
	n, err := positive(s)
	if err != nil {
		err = fmt.Errorf("%w: want bytes, such as 2000000000", err)
	}
	return n, err
}

func positive(s string) (int64, error) {
	n, err := strconv.ParseInt(s, 10, 64)
	if err != nil || n <= 0 {
		return 0, fmt.Errorf("%q is not a positive whole number", s)
	}
	return n, nil
}

// thousandths reads a decimal with at most three places, "1.5" as 1500.
func thousandths(s string) (int64, error) {
	micro, err := escrow.Parse(s) // exact decimals with six places
	if err != nil || micro <= 0 || micro%1000 != 0 {
		return 0, fmt.Errorf("%q is not a number of CPUs with at most three decimals", s)
	}
	return int64(micro / 1000), nil
}

// validate checks what every worker would trip over.
func (a *Action) validate() error {
	if len(a.Argv) == 0 || a.Argv[0] == "" {
		return errors.New("the command is empty")
	}
	if a.Root == "" {
		return errors.New("no platform root named: want \"host\" or an image digest")
	}
	if a.TimeoutMillis <= 0 {
		return fmt.Errorf("a timeout of %d ms", a.TimeoutMillis)
	}
	if l := a.Limits; min(l.MemoryBytes, l.CPUMillis, l.Pids, l.DiskBytes) < 0 {
		return errors.New("a limit is negative")
	}
	if (a.Test || a.OutputsAtRoot) && !a.Annexed {
		return errors.New("a test, or outputs at the input root, need an annex")
	}
	if strings.HasPrefix(a.Silo, withheldSalt) {
		return errors.New("the silo looks like the salt of a withheld command")
	}
	if a.Source != "" {
		if _, _, err := attest.ParseSource(a.Source); err != nil {
			return err
		}
	}
	if a.WorkDir != "" && !build.CleanPath(a.WorkDir) {
		return fmt.Errorf("the working directory %q is not a clean relative path", a.WorkDir)
	}
	if err := errors.Join(a.checkDependencies(), a.checkShift(), a.checkReports()); err != nil {
		return err
	}
	for i, v := range a.Env {
		if v.Name == "" || strings.ContainsAny(v.Name, "=\x00") || strings.ContainsRune(v.Value, 0) {
			return fmt.Errorf("environment variable %q has no usable name or a NUL in its value", v.Name)
		}
		if i > 0 && a.Env[i-1].Name >= v.Name {
			return fmt.Errorf("environment variable %q is out of order or given twice", v.Name)
		}
	}
	return a.checkOutputs()
}
