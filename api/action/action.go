// Package action encodes a build as a REAPI Action and Command, decodes those messages, and describes the
// build in a provenance statement. The package stores, fetches and runs nothing. Encoding a decoded action
// gives the same bytes again. A provenance depends only on the action, the build's record and the result, so
// the worker that signs the statement and every coordinator that checks it derive the same bytes.
package action

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"

	"gavel/cas"
	"gavel/internal/proof/lineage"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/verify/attest"
)

// SourceDateEpoch is the timestamp of every input and the default of
// SOURCE_DATE_EPOCH. It is 1980-01-01 UTC in seconds, the earliest time that a
// zip archive can hold.
const SourceDateEpoch = 315_532_800

// LaterInputEpoch is the timestamp of every input if Action.LaterInputs is set. It is two days after
// SourceDateEpoch. The later time is needed because SourceDateEpoch is still in 1979 in time zones west of
// Greenwich, and zip rejects that year.
const LaterInputEpoch = SourceDateEpoch + 2*24*60*60

// These are the supported platform properties. Limits are decimal numbers.
const (
	propertyRoot   = "root"   // "host" or an image's config digest
	propertyMemory = "memory" // bytes
	propertyCPUs   = "cpus"   // CPUs, at most three decimals
	propertyPids   = "pids"   // processes
	propertyDisk   = "disk"   // bytes
	propertySource = "source" // git+URL@COMMIT: the commit whose tree is the input root
	// propertyOutputs is the platform property that encodes Action.Anew, with the value "anew". An output that is also an
	// input then counts as produced only if the command touches the file.
	propertyOutputs = "outputs"
	outputsAnew     = "anew"
	// propertyInputs is the platform property that encodes Action.LaterInputs. Its value "later" gives the inputs the
	// timestamp LaterInputEpoch.
	propertyInputs = "inputs"
	inputsLater    = "later"
	propertyAnnex  = "annex" // annexStreams, or annexReports for a test
	annexStreams   = "streams"
	annexReports   = "reports"
	// propertyPaths is the platform property that encodes Action.OutputsAtRoot. Its value "root" makes output paths
	// relative to the input root.
	propertyPaths  = "paths"
	pathsRoot      = "root"
	propertyReport = "report" // given once for each path in Action.Reports
	// propertyScratch is the platform property that encodes Action.OnDisk. Its value "disk" lets the command write to the
	// worker's disk.
	propertyScratch = "scratch"
	scratchDisk     = "disk"
)

// withheldSalt is the prefix of an action's salt if the requester withholds the
// command and environment from publication. 32 random bytes follow. Workers and
// coordinators still see the whole action. Other salts have no special meaning.
const withheldSalt = "gavel/v1/withheld\x00"

// ErrMalformed is wrapped by the errors for an action that cannot be built as written. The requester must change the
// action.
var ErrMalformed = errors.New("this farm cannot build the action")

// Action is a command with its inputs, environment, image and limits. Zero
// limits mean the sandbox's defaults.
type Action struct {
	Digest    cas.Digest // digest of the encoded Action; set by Encode and Decode
	Command   cas.Digest // digest of the encoded Command; set by Encode and Decode
	InputRoot cas.Digest // digest of the root Directory

	Argv          []string
	Env           []attest.EnvVar // sorted by name, none twice
	Outputs       []string        // clean relative paths, sorted, none twice
	WorkDir       string          // clean and relative to the input root; empty is the root
	Root          string          // "host" or an image's config digest
	TimeoutMillis int64
	Limits        attest.Limits
	Source        string // the source commit as git+URL@COMMIT; empty for none
	// Dependencies are the packages among the inputs, sorted by URL. DependencyRoot is the directory that contains
	// them. If DependencyRoot is set, the input root consists of attest.SourceDir and attest.DependenciesDir.
	// Older workers refuse such an action, so set these fields only under build.RulesDependencies.
	Dependencies   []attest.Dependency
	DependencyRoot cas.Digest
	// Anew says that an output that is also an input counts as produced only if the command touches the file. Anew is false
	// for actions from releases that lack this field.
	Anew bool
	// LaterInputs gives the inputs the timestamp LaterInputEpoch instead of SourceDateEpoch. Older workers refuse
	// such an action, so set this field only under build.RulesStated.
	LaterInputs bool
	// Salt is set, to random bytes, if the command and environment are withheld.
	// The published provenance then has only a salted commitment to them.
	Salt *[32]byte
	// Silo, unless empty, gives this action a different digest from otherwise identical actions, so that they
	// do not share cached results. If Salt is nil, Encode writes Silo into the salt field of the REAPI
	// Action.
	Silo string
	// Annexed says that a run produces an annex: a blob beside the result that describes the run's stdout,
	// stderr and reports (docs/spec/PROTOCOL.md, 7.10). With Annexed, the command may omit outputs, and
	// it gets SIGTERM and a grace period at its time limit. Set Annexed only if the farm's rules include
	// build.RuleAnnex.
	Annexed bool
	// Test says that the action is a test. Its outputs are treated as reports: they go into the annex, and
	// only the exit status is compared between workers. Test requires Annexed.
	Test bool
	// OutputsAtRoot says that Outputs are relative to the input root and not to WorkDir, and that "." may be an
	// output. OutputsAtRoot requires Annexed.
	OutputsAtRoot bool
	// Reports lists, sorted, the paths of optional files that the command may write besides Outputs, such as test reports.
	// They are delivered as side outputs, and are not compared between workers. If Reports is not empty, the command must
	// make all its Outputs. Reports requires the field Annexed. It cannot be combined with the field Test, because a test's
	// Outputs are already treated as reports.
	Reports []string
	// OnDisk says that the command's files are written to the worker's disk
	// instead of memory. Use it only under rules 9 or newer.
	OnDisk bool

	command []byte        // the encoded Command; used only if Salt is set
	asked   *askedOutputs // the outputs as the REAPI client wrote them; set only if Annexed
}

// InputEpoch returns the timestamp of the inputs, in seconds since 1970. A single input file can have a later
// timestamp (tree.Entry.OffsetSeconds), so that tools such as make see which files are newer.
func (a *Action) InputEpoch() int64 {
	if a.LaterInputs {
		return LaterInputEpoch
	}
	return SourceDateEpoch
}

// Withheld returns the salt and the encoded command of an action whose command is kept out of the published provenance.
// It returns nil for any other action. The provenance has only a hash of these two values (the commitment), so they are
// needed to prove which command ran. The action must have been encoded or decoded.
func (a *Action) Withheld() *attest.Withheld {
	if a.Salt == nil {
		return nil
	}
	return &attest.Withheld{Salt: *a.Salt, Command: a.command}
}

// Encode returns the canonical REAPI messages, and sets their digests in a.
func (a *Action) Encode() (action, command []byte, err error) {
	if err := a.validate(); err != nil {
		return nil, nil, fmt.Errorf("%w: %w", ErrMalformed, err)
	}
	r := &lineage.Recipe{
		Argv: a.Argv, Env: a.Env, Outputs: a.Outputs, WorkDir: a.WorkDir, InputRoot: plainDigest(a.InputRoot), Root: a.Root, Source: a.Source,
		Resources: lineage.Resources{TimeoutMillis: a.TimeoutMillis, Limits: a.Limits, OnDisk: a.OnDisk},
		Packages:  a.Dependencies, Beside: a.DependencyRoot != (cas.Digest{}), Reports: a.Reports, Rows: int64(a.Rows()), Salt: a.Silo,
		Annexed: a.Annexed, Test: a.Test, OutputsAtRoot: a.OutputsAtRoot, Anew: a.Anew, LaterInputs: a.LaterInputs,
	}
	if r.Beside {
		r.PackageRoot = plainDigest(a.DependencyRoot)
	}
	if a.Salt != nil {
		r.Salt = withheldSalt + string(a.Salt[:])
	}
	if !r.IsUTF8() {
		return nil, nil, fmt.Errorf("%w: its command, a variable or a path has invalid UTF-8", ErrMalformed)
	}
	action, command = r.Encode()
	a.Digest, a.Command, a.command = digestOf(action), digestOf(command), command
	return action, command, nil
}

// plainDigest converts a digest. An action has no input root before its upload, and a caller may encode it to check it.
func plainDigest(d cas.Digest) lineage.Digest {
	if d == (cas.Digest{}) {
		return lineage.Digest{}
	}
	return lineage.Digest{SHA256: d.Sum(), SizeBytes: d.Size}
}

func digestOf(raw []byte) cas.Digest { return cas.OfSum(sha256.Sum256(raw), int64(len(raw))) }

// CommandDigest returns the digest of an encoded action's command, so that the
// command can be fetched.
func CommandDigest(action []byte) (cas.Digest, error) {
	var m repb.Action
	if err := cas.Unmarshal(action, &m); err != nil {
		return cas.Digest{}, fmt.Errorf("%w: not a REAPI Action: %w", ErrMalformed, err)
	}
	d, err := cas.FromProto(m.CommandDigest)
	if err != nil {
		return cas.Digest{}, fmt.Errorf("%w: invalid command digest: %w", ErrMalformed, err)
	}
	return d, nil
}

// ReadCommand reads the arguments and the environment from an encoded command,
// without its action.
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
		return fmt.Errorf("invalid command digest: %w", err)
	}
	if named != a.Command {
		return fmt.Errorf("the action expects the command digest %s, but the given command has the digest %s", named, a.Command)
	}
	if a.InputRoot, err = cas.FromProto(m.InputRootDigest); err != nil {
		return fmt.Errorf("invalid input root digest: %w", err)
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
		return fmt.Errorf("the salt of a withheld command has %d bytes, want %d", len(rest), len(a.Salt))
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
			a.Limits.CPUMillis, err = parseThousandths(p.Value)
		case propertyOutputs:
			if a.Anew = p.Value == outputsAnew; !a.Anew {
				err = fmt.Errorf("invalid value %q: want %s", p.Value, outputsAnew)
			}
		case propertyInputs:
			if a.LaterInputs = p.Value == inputsLater; !a.LaterInputs {
				err = fmt.Errorf("invalid value %q: want %s", p.Value, inputsLater)
			}
		case propertyAnnex:
			if a.Annexed, a.Test = true, p.Value == annexReports; !a.Test && p.Value != annexStreams {
				err = fmt.Errorf("invalid value %q: want %s or %s", p.Value, annexStreams, annexReports)
			}
		case propertyPaths:
			if a.OutputsAtRoot = p.Value == pathsRoot; !a.OutputsAtRoot {
				err = fmt.Errorf("invalid value %q: want %s", p.Value, pathsRoot)
			}
		case propertyReport:
			a.Reports = append(a.Reports, p.Value)
		case propertyScratch:
			if a.OnDisk = p.Value == scratchDisk; !a.OnDisk {
				err = fmt.Errorf("invalid value %q: want %s", p.Value, scratchDisk)
			}
		case propertyRows:
			if n := a.Rows(); n == 0 || strconv.Itoa(n) != p.Value {
				err = fmt.Errorf("the value is %q, but the shift's command declares %d actions", p.Value, n)
			}
		case propertyDependencies:
			a.DependencyRoot, err = cas.ParseDigest(p.Value)
		case propertyDependency:
			err = a.readDependency(p.Value)
		default:
			err = errors.New("unknown property; the known properties are root, memory, cpus, pids, disk, inputs, outputs, source, dependencies and dependency")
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

// parseThousandths parses a decimal number with at most three places, and returns it in thousandths. For example, "1.5"
// gives 1500.
func parseThousandths(s string) (int64, error) {
	micro, err := escrow.Parse(s) // exact decimals with six places
	if err != nil || micro <= 0 || micro%1000 != 0 {
		return 0, fmt.Errorf("%q is not a number of CPUs with at most three decimals", s)
	}
	return int64(micro / 1000), nil
}

// validate returns an error for an action that no worker could run.
func (a *Action) validate() error {
	if len(a.Argv) == 0 || a.Argv[0] == "" {
		return errors.New("the command is empty")
	}
	if a.Root == "" {
		return errors.New("the platform root is missing: want \"host\" or an image digest")
	}
	if a.TimeoutMillis <= 0 {
		return fmt.Errorf("the timeout is %d ms, want more than 0", a.TimeoutMillis)
	}
	if l := a.Limits; min(l.MemoryBytes, l.CPUMillis, l.Pids, l.DiskBytes) < 0 {
		return errors.New("the memory, cpus, pids or disk limit is negative")
	}
	if (a.Test || a.OutputsAtRoot) && !a.Annexed {
		return fmt.Errorf("the action is a test or has outputs at the input root, so it needs side outputs: set the platform property %q", propertyAnnex)
	}
	if strings.HasPrefix(a.Silo, withheldSalt) {
		return errors.New("the action's salt begins with a prefix that only withheld commands may use")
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
			return fmt.Errorf("environment variable %q has an invalid name, or a NUL in its value", v.Name)
		}
		if i > 0 && a.Env[i-1].Name >= v.Name {
			return fmt.Errorf("environment variable %q is out of order or given twice", v.Name)
		}
	}
	return a.checkOutputs()
}
