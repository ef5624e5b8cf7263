package toolchain

import (
	"context"
	"maps"
	"strings"
	"testing"

	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/reapi/platform"
	"gavel/raftfsm/build"
)

var digest = "sha256:" + strings.Repeat("ab", 32)

// locateIn locates a request on a farm with a pool for each architecture. The property tools names a kind.
func locateIn(t *testing.T, image string, properties ...string) (*Target, error) {
	info := &gavelv1.InfoResponse{Rules: uint32(build.NewestRules), Pools: []*gavelv1.Pool{
		{Name: "default", Lane: build.LaneHouse.String(), KindDomains: map[string]uint32{"linux/amd64": 5, "linux/arm64": 1, "linux/amd64/cc": 2}},
		{Name: "arm", Lane: build.LaneHouse.String(), Class: "linux/arm64", KindDomains: map[string]uint32{"linux/arm64": 3}},
	}}
	table := platform.Of(info, func(context.Context, string) (platform.Image, error) { return platform.Image{Root: digest}, nil })
	table.Settings.Rows = []build.PlatformRow{{Name: "tools", Value: "*", Means: build.MeansKind}}
	request, err := NewRequest(image, properties)
	if err != nil {
		return nil, err
	}
	target, _, err := locate(t.Context(), info, table, request)
	return target, err
}

func TestProbeAndPlatformGoToTheSameWorkers(t *testing.T) {
	for _, c := range []struct {
		image, property  string
		want             map[string]string
		root, pool, kind string
		validators       uint32
	}{
		{"", "", map[string]string{"Arch": "amd64", imageProperty: "host"}, "host", "default", "linux/amd64", 2},
		{"cc:12", "", map[string]string{"Arch": "amd64", imageProperty: "docker://cc:12@" + digest}, digest, "default", "linux/amd64", 2},
		{digest, "Pool=arm", map[string]string{"Arch": "arm64", "Pool": "arm", imageProperty: "docker://" + digest}, digest, "arm", "linux/arm64", 2},
		{"host", "ISA=aarch64", map[string]string{"ISA": "aarch64", imageProperty: "host"}, "host", "default", "linux/arm64", 1},
		{"", "tools=cc", map[string]string{"Arch": "amd64", "tools": "cc", imageProperty: "host"}, "host", "default", "linux/amd64/cc", 1},
	} {
		target, err := locateIn(t, c.image, strings.Fields(c.property)...)
		check(t, err)
		o, err := target.order(t.TempDir() + "/in")
		check(t, err)
		if !maps.Equal(target.properties, c.want) || o.Action.Root != c.root || o.Pool != c.pool || o.Kind != c.kind || o.Validators != c.validators {
			t.Errorf("%+v: the platform is %v, and the probe runs in %s, %s, %s with %d validators", c, target.properties, o.Action.Root, o.Pool, o.Kind, o.Validators)
		}
	}
}

func TestWrongPropertiesAreRefused(t *testing.T) {
	for properties, want := range map[string]string{
		"Pool": "want NAME=VALUE", "=x": "want NAME=VALUE", "Container-Image=cc": "with --image", "a=1 a=2": "given twice",
		"label:a=\x1b": "control character", "colour=red": "unknown on this farm", "Pool=none": "unknown pool",
	} {
		if _, err := locateIn(t, "", strings.Fields(properties)...); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: the error is %v, want %q", properties, err, want)
		}
	}
}

func TestWorkersWithDifferentToolsNeedAnImageOrAKind(t *testing.T) {
	target, err := locateIn(t, "", "tools=cc")
	check(t, err)
	workers := []*client.Worker{
		{Name: "other kind", Class: "linux/amd64/host-a"}, {Name: "right", Class: "linux/amd64/host-a", Kind: "cc"},
		{Name: "other processor", Class: "linux/arm64/host-a", Kind: "cc"},
	}
	if got := target.ofKind(workers); len(got) != 1 || got[0].Name != "right" {
		t.Errorf("%d workers get the actions", len(got))
	}
	check(t, target.checkOneClass(map[string][]string{"a": {"w1", "w2", "w3"}}))
	err = target.checkOneClass(map[string][]string{"a": {"w1", "w2", "w3"}, "b": {"w4", "w5", "w6", "w 7"}})
	if err == nil || !strings.Contains(err.Error(), "gavel worker kind w4 w5 w6 'w 7' cc\n") || !strings.Contains(err.Error(), "--image") {
		t.Errorf("with two classes the error is %v", err)
	}
}

func TestACrossCompilerIsRefused(t *testing.T) {
	target, err := locateIn(t, "cc", "Pool=arm")
	check(t, err)
	if err := target.checkProcessor(mustParse(t, gccAnswer)); err == nil || !strings.Contains(err.Error(), "the workers are linux/arm64") {
		t.Errorf("the error is %v", err)
	}
}

func TestOnlyAConfirmedAnswerIsUsed(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*client.Report)
		want   string
	}{
		"agreed":       {func(*client.Report) {}, ""},
		"unsampled":    {func(r *client.Report) { r.Verdict = build.Unsampled.String() }, "not confirmed"},
		"unverified":   {func(r *client.Report) { r.Verdict = build.Unverified.String() }, "not confirmed"},
		"contradicted": {func(r *client.Report) { r.Contradicted = true }, "not confirmed"},
		"no shell":     {func(r *client.Report) { r.ExitCode = 127 }, "needs /bin/sh"},
		"too large":    {func(r *client.Report) { r.Outputs[0].Size = maxAnswerBytes + 1 }, "at most"},
	} {
		r := &client.Report{Verdict: build.Agreed.String(), Status: build.StatusExited.String(), Delivered: true, Outputs: []client.Output{{Path: answerFile}}}
		c.change(r)
		if err := checkReport(r, imageTarget()); (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: the error is %v, want %q", name, err, c.want)
		}
	}
}
