package buildoptions

import (
	"errors"
	"reflect"
	"strings"
	"testing"
	"time"

	"gavel/api/client"
	"gavel/api/refusal"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/verify/attest"
)

func TestOptionsFillInAnOrder(t *testing.T) {
	dir, command := t.TempDir(), []string{"make"}
	got, err := Options{
		"output": {"b", "./a"}, "report": {"r"}, "env": {"B=2", "A=1"}, "lock": {"none"}, "warm": {"~/c"}, "image": {"debian"}, "timeout": {"1d"}, "expect-time": {"90s"},
		"memory": {"1GiB"}, "disk": {"2GiB"}, "cpus": {"1.5"}, "pids": {"64"}, "pool": {"p"}, "verify": {"5%"}, "vary": {"clock,umask", "hostname"},
		"max-price": {"1"}, "budget": {"2"}, "cache": {"true"},
	}.Order(dir, command)
	want, _ := client.NewOrder(dir, command, "a", "b")
	a := &want.Action
	a.Env, a.Root, a.TimeoutMillis, a.OnDisk = []attest.EnvVar{{Name: "A", Value: "1"}, {Name: "B", Value: "2"}}, "debian", 24*3600_000, true
	a.Limits.MemoryBytes, a.Limits.DiskBytes, a.Limits.CPUMillis, a.Limits.Pids = 1<<30, 2<<30, 1500, 64
	want.Reports, want.Locks, want.Warm, want.ExpectTime = []string{"r"}, []string{}, []string{"~/c"}, 90*time.Second
	want.Pool, want.SamplePPM, want.MaxPrice, want.Budget, want.Cached = "p", 50_000, new(escrow.One), new(2*escrow.One), true
	want.Vary, _ = build.ParseDimensions([]string{"clock", "umask", "hostname"})
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("%v: got\n%+v, want\n%+v", err, got, want)
	}
}

func TestEmptyLimitsKeepTheDefaults(t *testing.T) {
	var got client.Order
	if err := (Options{"memory": {""}, "disk": {""}, "cpus": {""}, "pids": {""}}).Fill(&got); err != nil || !reflect.DeepEqual(got, client.Order{}) {
		t.Errorf("%v: got %+v", err, got)
	}
}

func TestImages(t *testing.T) {
	id := "sha256:" + strings.Repeat("0a", 32)
	for _, good := range []string{"host", id, id[:15], "debian", "debian:12", "team/go-1.26"} {
		if o := new(client.Order); set(o, "image", good) != nil || o.Action.Root != good {
			t.Errorf("the image %q is refused, or becomes %q", good, o.Action.Root)
		}
	}
	for _, bad := range []string{"", "Debian", "a b", "../x", id[:14], id + "0", strings.ToUpper(id), "sha512:" + id[7:]} {
		if set(new(client.Order), "image", bad) == nil {
			t.Errorf("the image %q is accepted", bad)
		}
	}
}

func TestARefusalNamesOptionAndValue(t *testing.T) {
	for option, values := range map[string][]string{"vary": {"all", "host"}, "lock": {"none", "go.sum"}, "pids": {"many"}, "colour": {"red"}} {
		err := Options{option: values}.Fill(new(client.Order))
		refused, ok := errors.AsType[*refusal.OptionError](err)
		if !ok || refused.Option != option || refused.Value != values[len(values)-1] || !strings.HasPrefix(err.Error(), "--"+option) || !errors.As(err, new(*refusal.Error)) {
			t.Errorf("%s: %#v", option, err)
		}
	}
}
