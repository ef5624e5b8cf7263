// Package buildoptions makes a client.Order from the options that a user wrote, as flags of gavel submit or as fields of a
// job. It never talks to a farm. An error about one option is a *refusal.OptionError.
package buildoptions

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/pflag"

	"gavel/api/client"
	"gavel/api/refusal"
	"gavel/internal/base/shortid"
	"gavel/internal/base/userinput"
	"gavel/internal/deps"
	"gavel/internal/ociimage"
	"gavel/internal/protocol/buildterms"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/sandbox"
)

// Options has the values of each option, by the name of its flag. An option without values keeps its default.
type Options map[string][]string

// Given returns those of the named flags that the user gave. flags may be nil.
func Given(flags *pflag.FlagSet, names ...string) Options {
	all := Options{}
	for _, name := range names {
		if flags == nil || !flags.Changed(name) {
			continue
		}
		value := flags.Lookup(name).Value
		all[name] = []string{value.String()}
		if list, ok := value.(pflag.SliceValue); ok {
			all[name] = list.GetSlice()
		}
	}
	return all
}

// Order returns the order to run command on the files in dir.
func (all Options) Order(dir string, command []string) (*client.Order, error) {
	o, err := client.NewOrder(dir, command, all["output"]...)
	if err != nil {
		return nil, err
	}
	if len(all["validators"]) > 0 && len(all["verify"]) > 0 {
		return nil, refusal.OfOption("verify", refusal.Malformed("--validators and --verify cannot be used together: with --verify there are always two validators, or none"))
	}
	if o.Action.Env, err = ParseEnv(all["env"]); err != nil {
		return nil, refusal.OfOption("env", err)
	}
	return o, all.Fill(o)
}

// Fill writes the options into an order, except the outputs and the variables.
func (all Options) Fill(o *client.Order) error {
	for _, option := range slices.Sorted(maps.Keys(all)) {
		for _, text := range all[option] {
			err := set(o, option, text)
			if err == nil {
				continue
			}
			if !errors.As(err, new(*refusal.Error)) {
				err = refusal.Malformed("--%s %q: %v", option, text, err)
			}
			return &refusal.OptionError{Option: option, Value: text, Err: err}
		}
	}
	return nil
}

// set writes one value of an option into an order. A *refusal.Error that it returns is a complete message. Fill
// prefixes any other error with the option and the value.
func set(o *client.Order, option, text string) (err error) {
	if text == "" && slices.Contains([]string{"memory", "disk", "cpus", "pids"}, option) {
		return nil // an empty limit keeps the default, as when a script passes an unset variable
	}
	a := &o.Action
	switch option {
	case "output", "env": // Order reads these lists as a whole
	case "on-unverified": // it changes only the exit status
		if text != "fail" && text != "warn" {
			return errors.New("want fail or warn")
		}
	case "report":
		o.Reports = append(o.Reports, text)
		return o.CheckReports()
	case "warm":
		o.Warm = append(o.Warm, text)
		_, err = buildterms.CleanWarm(o.Warm)
	case "lock":
		none := userinput.Word(text) == deps.None
		if o.Locks != nil && (none || len(o.Locks) == 0) {
			return refusal.Malformed("--lock none cannot be combined with other --lock flags")
		}
		o.Locks = append(o.Locks, text)
		if none {
			o.Locks = []string{}
		}
	case "fetch":
		file, err := deps.ParseFile(text)
		o.Fetch = append(o.Fetch, file)
		return err
	case "image":
		a.Root = text
		if !sandbox.ValidRoot(text) && !shortid.Valid(strings.TrimPrefix(text, "sha256:")) && ociimage.CheckName(text) != nil {
			return refusal.Malformed("--image %q is not an image: give host, a name from gavel image list, or a digest, which is sha256: followed by 8 to 64 hex digits", text)
		}
	case "timeout":
		d, err := userinput.Duration(text)
		if a.TimeoutMillis = d.Milliseconds(); err == nil && (a.TimeoutMillis <= 0 || a.TimeoutMillis > build.MaxTimeoutMillis) {
			return refusal.Malformed("--timeout %v: want more than 0 and at most 24h", d)
		}
		return err
	case "expect-time":
		if o.ExpectTime, err = userinput.Duration(text); err == nil && o.ExpectTime <= 0 {
			return refusal.Malformed("--expect-time %v: want more than 0, such as 90s", o.ExpectTime)
		}
	case "memory":
		a.Limits.MemoryBytes, err = parseSize(option, text)
		return cmp.Or(err, checkLimits(sandbox.Limits{MemoryBytes: a.Limits.MemoryBytes}))
	case "disk":
		a.OnDisk = true
		a.Limits.DiskBytes, err = parseSize(option, text)
		return cmp.Or(err, checkLimits(sandbox.Limits{DiskBytes: a.Limits.DiskBytes}))
	case "cpus":
		a.Limits.CPUMillis, err = ParseThousandths(text)
		return cmp.Or(err, checkLimits(sandbox.Limits{CPUMillis: a.Limits.CPUMillis}))
	case "pids":
		if a.Limits.Pids, err = strconv.ParseInt(text, 10, 64); err != nil || a.Limits.Pids < 1 {
			return errors.New("want a whole number above 0, such as 2048")
		}
		return checkLimits(sandbox.Limits{Pids: a.Limits.Pids})
	case "pool":
		o.Pool = text
	case "validators":
		n, err := strconv.ParseUint(text, 0, 32)
		o.Validators = uint32(n)
		if err != nil {
			return errors.New("want a whole number above 0, such as 2")
		}
	case "verify":
		if o.Once = userinput.Word(text) == "never"; !o.Once {
			o.SamplePPM, err = ParsePercent(text)
		}
	case "vary":
		d, err := build.ParseDimensions(strings.Split(text, ","))
		o.Vary |= d
		if err != nil {
			return refusal.Malformed("--vary: %v", err)
		}
	case "max-price":
		o.MaxPrice, err = parseCredits(text)
	case "budget":
		o.Budget, err = parseCredits(text)
	case "cache":
		o.Cached, err = strconv.ParseBool(text)
	default:
		return errors.New("there is no such option")
	}
	return err
}

func parseSize(option, text string) (int64, error) {
	n, err := userinput.Bytes(text, 1)
	if err == nil && n < 1<<20 && text == strconv.FormatInt(n, 10) {
		return 0, refusal.Malformed("--%s %s has no unit, so it means %[2]s bytes: did you mean %[2]sMiB?", option, text)
	}
	return n, err
}

func checkLimits(l sandbox.Limits) error {
	if err := l.Validate(); err != nil {
		return refusal.Malformed("%v", err)
	}
	return nil
}

func parseCredits(text string) (*escrow.Credits, error) {
	v, err := ParseAmount(text)
	if err != nil {
		return nil, err
	}
	return &v, nil
}
