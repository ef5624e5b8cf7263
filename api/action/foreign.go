package action

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"

	"gavel/cas"
	"gavel/raftfsm/build"
	"gavel/verify/attest"
)

// ForeignTimeout is the time limit of an action whose client gave none.
const ForeignTimeout = 10 * 60 * 1000

// maxForeignOutputs is how many outputs the sandbox takes.
const maxForeignOutputs = 10_000

// foreignIgnored are platform properties of other farms that change nothing here. What they
// ask for is what every worker has, or is not this farm's to decide.
var foreignIgnored = map[string][]string{
	"osfamily": {"linux", ""}, "os": {"linux", ""}, "isa": {"x86-64", "x86_64", "amd64", ""}, "arch": {"amd64", "x86_64", "x86-64", ""},
	"dockernetwork": {"off", "standard", ""}, "pool": nil, "cache-silo-key": nil,
}

// Foreign reads an action as any client of REAPI v2 writes it, such as Bazel, and returns it as
// this farm builds it. The same bytes always give the same action, so that a client's action and
// the farm's can be compared. Errors wrap ErrMalformed.
func Foreign(action, command []byte) (*Action, error) {
	a, err := foreign(action, command)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrMalformed, err)
	}
	_, _, err = a.Encode()
	return a, err
}

func foreign(action, command []byte) (*Action, error) {
	var m repb.Action
	var c repb.Command
	if err := cas.Unmarshal(action, &m); err != nil {
		return nil, fmt.Errorf("not a REAPI Action: %w", err)
	}
	if err := cas.Unmarshal(command, &c); err != nil {
		return nil, fmt.Errorf("not a REAPI Command: %w", err)
	}
	a := &Action{Argv: c.Arguments, TimeoutMillis: ForeignTimeout, Root: "host"}
	var err error
	if a.InputRoot, err = cas.FromProto(m.InputRootDigest); err != nil {
		return nil, fmt.Errorf("input root: %w", err)
	}
	if m.Timeout != nil {
		if !m.Timeout.IsValid() || m.Timeout.AsDuration() < 0 {
			return nil, errors.New("the timeout is malformed")
		}
		if ms := m.Timeout.AsDuration().Milliseconds(); ms > 0 {
			a.TimeoutMillis = ms
		}
	}
	if a.TimeoutMillis > build.MaxTimeoutMillis {
		return nil, fmt.Errorf("the timeout is %d ms, at most %d", a.TimeoutMillis, build.MaxTimeoutMillis)
	}
	if i := slices.IndexFunc(a.Argv, func(arg string) bool { return strings.ContainsRune(arg, 0) }); i >= 0 {
		return nil, fmt.Errorf("argument %d of the command has a NUL", i)
	}
	if a.WorkDir = path.Clean(c.WorkingDirectory); a.WorkDir == "." {
		a.WorkDir = ""
	}
	for _, v := range c.EnvironmentVariables {
		a.Env = append(a.Env, attest.EnvVar{Name: v.GetName(), Value: v.GetValue()})
	}
	slices.SortStableFunc(a.Env, func(x, y attest.EnvVar) int { return strings.Compare(x.Name, y.Name) })
	if a.Outputs = declared(&c); len(a.Outputs) > maxForeignOutputs {
		return nil, fmt.Errorf("%d declared outputs, at most %d: declare their directory instead", len(a.Outputs), maxForeignOutputs)
	}
	platform := m.Platform
	if platform == nil {
		//lint:ignore SA1019 clients of REAPI 2.0 put it here
		platform = c.GetPlatform()
	}
	return a, a.readForeignPlatform(platform)
}

// declared returns the outputs of a command, which clients name in one list or, before REAPI 2.1,
// in two.
func declared(c *repb.Command) []string {
	outputs := slices.Clone(c.OutputPaths)
	if len(outputs) == 0 {
		//lint:ignore SA1019 clients of REAPI 2.0 have two lists
		outputs = slices.Concat(c.GetOutputFiles(), c.GetOutputDirectories())
	}
	for i := range outputs {
		outputs[i] = path.Clean(outputs[i])
	}
	slices.Sort(outputs)
	return slices.Compact(outputs)
}

func (a *Action) readForeignPlatform(platform *repb.Platform) error {
	own := &repb.Platform{}
	for _, p := range platform.GetProperties() {
		name := strings.ToLower(p.GetName())
		if values, ignored := foreignIgnored[name]; ignored {
			if values != nil && !slices.Contains(values, strings.ToLower(p.Value)) {
				return fmt.Errorf("the platform property %s=%s asks for a machine that this farm does not have", p.Name, p.Value)
			}
			continue
		}
		switch name {
		case "container-image":
			_, digest, found := strings.Cut(p.Value, "@")
			if !found {
				digest = strings.TrimPrefix(p.Value, "docker://")
			}
			if !strings.HasPrefix(digest, "sha256:") {
				return fmt.Errorf("the platform property %s=%s names no image by its digest: want docker://sha256:…, as gavel image list shows it for the images of this farm", p.Name, p.Value)
			}
			own.Properties = append(own.Properties, &repb.Platform_Property{Name: propertyRoot, Value: digest})
		case propertyRoot, propertyMemory, propertyCPUs, propertyPids, propertyDisk:
			own.Properties = append(own.Properties, &repb.Platform_Property{Name: name, Value: p.Value})
		default:
			return fmt.Errorf("the platform property %q is unknown here; this farm knows container-image, memory, cpus, pids and disk", p.Name)
		}
	}
	return a.readPlatform(own)
}
