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
	"gavel/raftfsm/wire"
	"gavel/verify/attest"
)

// ForeignTimeout is the time limit, in milliseconds, of an action whose REAPI client gave none.
const ForeignTimeout = 10 * 60 * 1000

// Place holds the settings that a farm derives from the platform properties of a client's action.
type Place struct {
	Root   string          // "host" or an image's config digest
	Env    []attest.EnvVar // the image's variables; the command's own variables override them
	Limits attest.Limits
	// TimeoutMillis is the default time limit of an action. MaxTimeoutMillis is the longest limit allowed.
	TimeoutMillis, MaxTimeoutMillis int64
	Silo                            string   // a cache namespace; actions in different silos do not share results
	Pool, Kind                      string   // the required pool and build.Terms.Kind; by default the pool of the client's order, and any kind
	Warnings                        []string // warnings for the client about ignored properties
	// Logs has patterns of path.Match. An output whose path ends in a match becomes one of Action.Reports.
	Logs []string
}

// Routed reports whether the client's platform properties ask for a particular pool or machine kind.
func (p Place) Routed() bool { return p.Pool != "" || p.Kind != "" }

// Foreign converts an action from a REAPI v2 client, such as Bazel, into the Action that a farm builds.
// The callback `place` derives the farm's settings from the client's platform
// properties. The same bytes and settings always give the same Action, so a caller can check that a farm's
// action matches a client's. Errors come from the callback, or wrap ErrMalformed.
func Foreign(action, command []byte, place func(*repb.Platform) (Place, error)) (*Action, error) {
	var m repb.Action
	var c repb.Command
	if err := cas.Unmarshal(action, &m); err != nil {
		return nil, fmt.Errorf("%w: not a REAPI Action: %w", ErrMalformed, err)
	}
	if err := cas.Unmarshal(command, &c); err != nil {
		return nil, fmt.Errorf("%w: not a REAPI Command: %w", ErrMalformed, err)
	}
	platform := m.Platform
	if platform == nil {
		//lint:ignore SA1019 clients of REAPI 2.0 put it here
		platform = c.GetPlatform()
	}
	at, err := place(platform)
	if err != nil {
		return nil, err
	}
	a, err := foreign(&m, &c, at)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrMalformed, err)
	}
	_, _, err = a.Encode()
	return a, err
}

func foreign(m *repb.Action, c *repb.Command, at Place) (a *Action, err error) {
	a = &Action{Argv: c.Arguments, TimeoutMillis: at.TimeoutMillis, Root: at.Root, Limits: at.Limits, Annexed: true}
	if a.InputRoot, err = cas.FromProto(m.InputRootDigest); err != nil {
		return nil, fmt.Errorf("invalid input root digest: %w", err)
	}
	if len(m.Salt) > 0 || at.Silo != "" {
		sum := wire.NewHasher("silo").Text(string(m.Salt)).Text(at.Silo).Sum()
		a.Silo = string(sum[:])
	}
	if m.Timeout != nil {
		if !m.Timeout.IsValid() || m.Timeout.AsDuration() < 0 {
			return nil, errors.New("the timeout is malformed")
		}
		if ms := m.Timeout.AsDuration().Milliseconds(); ms > 0 {
			a.TimeoutMillis = ms
		}
	}
	if a.TimeoutMillis > at.MaxTimeoutMillis {
		return nil, fmt.Errorf("the timeout is %d ms, but this farm allows at most %d ms: use a shorter timeout, or ask the admin to allow up to 24h with gavel platform limits --max-timeout", a.TimeoutMillis, at.MaxTimeoutMillis)
	}
	if i := slices.IndexFunc(a.Argv, func(arg string) bool { return strings.ContainsRune(arg, 0) }); i >= 0 {
		return nil, fmt.Errorf("argument %d of the command contains a NUL byte", i)
	}
	if a.WorkDir = path.Clean(c.WorkingDirectory); a.WorkDir == "." {
		a.WorkDir = ""
	}
	for _, v := range c.EnvironmentVariables {
		a.Env = append(a.Env, attest.EnvVar{Name: v.GetName(), Value: v.GetValue()})
	}
	if err := a.setOutputs(c); err != nil {
		return nil, err
	}
	a.Test = a.runsTest() // runsTest must not see the image's variables, which are added below
	if err := a.declareLogs(at.Logs); err != nil {
		return nil, err
	}
	further := at.Env
	if a.Root != build.PlatformHost {
		further = slices.Concat(further, imageLocale)
	}
	for _, v := range further {
		if !slices.ContainsFunc(a.Env, func(own attest.EnvVar) bool { return own.Name == v.Name }) {
			a.Env = append(a.Env, v)
		}
	}
	slices.SortStableFunc(a.Env, func(x, y attest.EnvVar) int { return strings.Compare(x.Name, y.Name) })
	return a, nil
}

// imageLocale sets LANG and clears the sandbox's LC_ALL for actions that run in an image. The image may lack
// the locale. Bash prints a warning if LC_ALL names a missing locale, but not if LANG names one.
var imageLocale = []attest.EnvVar{{Name: "LANG", Value: "C.UTF-8"}, {Name: "LC_ALL"}}
