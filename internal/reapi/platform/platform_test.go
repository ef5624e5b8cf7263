package platform

import (
	"context"
	"errors"
	"reflect"
	"slices"
	"strings"
	"testing"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"

	"gavel/api/action"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
	"gavel/verify/attest"
)

var errNoImage = errors.New("no such image")

func testImages(_ context.Context, name string) (Image, error) {
	if name != "docker://tools:1" && name != "sha256:1" {
		return Image{}, errNoImage
	}
	return Image{Root: "sha256:1", Env: []attest.EnvVar{{Name: "PATH", Value: "/opt"}}}, nil
}

// farmWith returns a farm with the pools mine and big, as a proxy learns of it.
func farmWith(limits build.PlatformLimits, own ...build.PlatformRow) Farm {
	settings := wire.Encode(&build.Platforms{Rows: own, Limits: limits})
	return Of(&gavelv1.InfoResponse{Rules: uint32(build.NewestRules), Platforms: settings, Pools: []*gavelv1.Pool{{Name: "mine"}, {Name: "big"}}}, testImages)
}

func own(property string, means build.Meaning, to string) build.PlatformRow {
	r := Row(property)
	r.Means, r.To = means, to
	return r
}

func place(f Farm, properties string) (action.Place, error) {
	p := new(repb.Platform)
	for property := range strings.FieldsSeq(properties) {
		name, value, _ := strings.Cut(property, "=")
		p.Properties = append(p.Properties, &repb.Platform_Property{Name: name, Value: value})
	}
	return f.Place(context.Background(), p)
}

func placed(t *testing.T, f Farm, properties string) action.Place {
	t.Helper()
	at, err := place(f, properties)
	if err != nil {
		t.Fatalf("%s: %v", properties, err)
	}
	return at
}

func refused(t *testing.T, f Farm, properties, says string) {
	t.Helper()
	if _, err := place(f, properties); !errors.Is(err, action.ErrMalformed) || !strings.Contains(err.Error(), says) {
		t.Errorf("%.80s: %v, want a refusal with %q", properties, err, says)
	}
}

var usual = farmWith(build.PlatformLimits{})

func TestHintsChangeNothing(t *testing.T) {
	want := action.Place{Root: "host", TimeoutMillis: action.ForeignTimeout, MaxTimeoutMillis: build.MaxTimeoutMillis}
	for hint := range strings.FieldsSeq(`min-cores=1 cpu_count=16 EstimatedCPU=500m EstimatedMemory=1GB min-mem=0 memory_kb=1000 EstimatedFreeDiskBytes=1GB
		recycle-runner=true dockerPrivileged=False dockerReuse=True dockerRunAsRoot=false dockerNetwork=off label:action_default=1 LABEL:x=y
		persistentWorkerKey=ab12 workload-isolation-type=firecracker OSFamily=Linux osfamily= gpu_count=0
		Pool=default Pool= container-image= container-image=none root=host cache-silo-key= memory= max-cores=0 platform=linux-remote-execution`) {
		for _, f := range []Farm{usual, Of(&gavelv1.InfoResponse{}, nil)} {
			if got := placed(t, f, hint); !reflect.DeepEqual(got, want) {
				t.Errorf("%s: %+v", hint, got)
			}
		}
	}
}

// Arch=amd64 was ignored, and its actions also ran on arm64 workers.
func TestArchitectureChoosesTheWorkers(t *testing.T) {
	f := farmWith(build.PlatformLimits{}, own("Pool=gpu", build.MeansKind, "big"))
	for properties, want := range map[string]string{
		"ISA=x86-64 cpu_arch=x86_64 Arch=amd64": "linux/amd64", "arch=AARCH64 ISA=arm-a64": "linux/arm64", "Arch=arm64 Pool=gpu": "linux/arm64/big",
	} {
		if at := placed(t, f, properties); at.Kind != want || (at.Silo == "") != (want == "linux/amd64") {
			t.Errorf("%s: %+v", properties, at)
		}
	}
}

func TestLimits(t *testing.T) {
	for properties, want := range map[string]attest.Limits{
		"memory=4GB":                        {MemoryBytes: 4e9},
		"memory=2GiB":                       {MemoryBytes: 2 << 30}, // named, as in the releases
		"Memory=512M":                       {MemoryBytes: 512 << 20},
		"memory=1.5Gi":                      {MemoryBytes: 3 << 29},
		"memory=100000000 pids=9 disk=1g":   {MemoryBytes: 1e8, Pids: 9, DiskBytes: 1 << 30},
		"cpus=1.5":                          {CPUMillis: 1500},
		"cores=500m":                        {CPUMillis: 500},
		"min-cores=2 max-cores=4 cores=8":   {CPUMillis: 4000},
		"memory=3G memory=1G max-mem=2G":    {MemoryBytes: 1 << 30},
		"EstimatedMemory=8GB min-mem=3GB":   {MemoryBytes: 8e9},
		"EstimatedMemory=8GB memory=1GB":    {MemoryBytes: 1e9},
		"memory_kb=4194304":                 {MemoryBytes: 4 << 30},
		"EstimatedComputeUnits=2":           {MemoryBytes: 5e9},
		"EstimatedFreeDiskBytes=10000000KB": {DiskBytes: 1e10},
	} {
		if got := placed(t, usual, properties).Limits; got != want {
			t.Errorf("%s: %+v, want %+v", properties, got, want)
		}
	}
	if at := placed(t, usual, "default-timeout=45m"); at.TimeoutMillis != 45*60_000 {
		t.Errorf("default-timeout: %d ms", at.TimeoutMillis)
	}
}

func TestRefusals(t *testing.T) {
	for properties, says := range map[string]string{
		"colour=red":                 "gavel platform set colour ignore",
		"a;b=1":                      `gavel platform set a\;b ignore`,
		"Pool=gpu":                   "gavel platform set Pool=gpu kind=KIND",
		"Pool=mine Pool=big":         "leave one out",
		"dockerPrivileged=true":      "no privileges",
		"OSFamily=Windows":           "only Linux",
		"ISA=x86-64 ISA=arm-a64":     "leave one out",
		"Arch=riscv64":               "only x86-64 and arm64",
		"gpu_count=1":                "which workers have it",
		"env-var:A=b":                "adds nothing",
		"memory=lots":                "such as 512MiB",
		"memory=0":                   "such as 512MiB",
		"memory=-4GB":                "such as 512MiB",
		"memory=4096":                "must be 16777216",
		"EstimatedMemory=9999999TB":  "such as 512MiB",
		"min-mem=100TB":              "must be 16777216",
		"cpus=0.0001":                "three decimals",
		"pids=1k":                    "whole number",
		"default-timeout=25h":        "at most 24h",
		"root=host root=sha256:1":    "two images",
		strings.Repeat("os= ", 1001): "at most 1000",
	} {
		refused(t, usual, properties, says)
	}
	refused(t, Of(&gavelv1.InfoResponse{Platforms: []byte{1}}, nil), "", "cannot read")
}

func TestWhatIsNotGrantedIsSaid(t *testing.T) {
	for property := range strings.FieldsSeq("dockerNetwork=standard dockerAddCapabilities=SYS_PTRACE dockerRunAsRoot=true ISA=x86-avx2 JDK_SYMLINK=.jdk InputRootAbsolutePath=/b dockerChrootPath=.") {
		if w := placed(t, usual, property).Warnings; len(w) != 1 || !strings.Contains(w[0], property) {
			t.Errorf("%s: warnings %q", property, w)
		}
	}
}

func TestImages(t *testing.T) {
	if at := placed(t, usual, "container-image=docker://tools:1 root=sha256:1"); at.Root != "sha256:1" || len(at.Env) != 1 {
		t.Errorf("one image by two names: %+v", at)
	}
	if _, err := place(usual, "container-image=docker://other"); !errors.Is(err, errNoImage) {
		t.Errorf("an unknown image: %v", err)
	}
	refused(t, usual, "container-image=docker://other colour=red", "colour") // so nothing is pulled for it
}

func TestSilosAndRoutesKeepResultsApart(t *testing.T) {
	f := farmWith(build.PlatformLimits{}, own("Pool=gpu", build.MeansKind, "big"))
	var silos []string
	for _, properties := range []string{"", "cache-silo-key=a", "cache-silo-key=A", "cache-silo=a", "cache-silo=a cache-silo-key=b", "Pool=big", "Pool=gpu", "Pool=big cache-silo-key=a"} {
		silo := placed(t, f, properties).Silo
		if slices.Contains(silos, silo) {
			t.Errorf("%q has the silo of another platform", properties)
		}
		silos = append(silos, silo)
	}
	if !slices.Contains(silos, placed(t, f, "cache-silo-key=b cache-silo=a cache-silo=a").Silo) {
		t.Error("the order of properties changes the silo")
	}
}

func TestTheAdminsRows(t *testing.T) {
	f := farmWith(build.PlatformLimits{},
		own("*", build.MeansIgnore, ""), own("isa", build.MeansIgnore, ""), own("label:large", build.MeansMinMemory, "8GiB"),
		own("Pool=gpu*", build.MeansKind, "a100"), own("Pool=gpu-old", build.MeansPool, "big"), own("machine", build.MeansKind, ""),
		own("container-image=docker://old/*", build.MeansImage, "host"), own("recycle-runner=true", build.MeansRefuse, ""))
	for properties, holds := range map[string]func(action.Place) bool{
		"colour=red ISA=arm-a64 ISA=x86-avx2": func(at action.Place) bool { return at.Warnings == nil },
		"memory=1G":                           func(at action.Place) bool { return at.Limits.MemoryBytes == 1<<30 }, // * takes only unknown names
		"label:large=":                        func(at action.Place) bool { return at.Limits.MemoryBytes == 8<<30 },
		"pool=GPU-new":                        func(at action.Place) bool { return at.Kind == "a100" && at.Pool == "" },
		"Pool=gpu-old machine=epyc":           func(at action.Place) bool { return at.Kind == "epyc" && at.Pool == "big" },
		"Pool=BIG":                            func(at action.Place) bool { return at.Pool == "big" },
		"container-image=docker://old/x":      func(at action.Place) bool { return at.Root == "host" },
	} {
		if at := placed(t, f, properties); !holds(at) {
			t.Errorf("%s: %+v", properties, at)
		}
	}
	refused(t, f, "recycle-runner=true", "admin has decided")
	refused(t, f, "Pool=tpu", "names an unknown pool")
}

func TestTheAdminsLimits(t *testing.T) {
	f := farmWith(build.PlatformLimits{TimeoutMillis: 5000, MaxTimeoutMillis: 9000, MemoryBytes: 4 << 30, MaxMemoryBytes: 8 << 30})
	if at := placed(t, f, "EstimatedMemory=3GB"); at.Limits.MemoryBytes != 4<<30 || at.TimeoutMillis != 5000 || at.MaxTimeoutMillis != 9000 {
		t.Errorf("%+v", at)
	}
	refused(t, f, "memory=9GiB", "gavel platform limits --max-memory 9663676416")
	refused(t, f, "min-mem=9GiB", "--max-memory")
	f = farmWith(build.PlatformLimits{MaxTimeoutMillis: 9000, MaxMemoryBytes: 1 << 30})
	if at := placed(t, f, ""); at.Limits.MemoryBytes != 1<<30 || at.TimeoutMillis != 9000 {
		t.Errorf("gavel's defaults are above the admin's largest values: %+v", at)
	}
}

func TestEachDefaultIsARowThatTheAdminCouldSet(t *testing.T) {
	for i, r := range defaults {
		if err := Check(&r); err != nil || slices.ContainsFunc(defaults[:i], func(o build.PlatformRow) bool { return o.Same(&r) }) {
			t.Errorf("%+v is malformed or comes twice: %v", r, err)
		}
		if r.Means == build.MeansPool && !r.Same(&build.PlatformRow{Name: "Pool", Value: "*"}) {
			t.Errorf("build.Platforms.RoutesTo does not know %+v", r)
		}
	}
}

func FuzzPlace(f *testing.F) {
	f.Add(wire.Encode(&build.Platforms{Rows: []build.PlatformRow{{Name: "a*", Value: "*", Means: build.MeansMemory, Unit: "KiB"}}}), "ab=400000 cores=500m Pool=big")
	f.Fuzz(func(t *testing.T, settings []byte, properties string) {
		farm := Of(&gavelv1.InfoResponse{Platforms: settings, Pools: []*gavelv1.Pool{{Name: "big"}}}, testImages)
		if at, err := place(farm, properties); err == nil && (at.Root == "" || min(at.Limits.CPUMillis, at.Limits.Pids, at.Limits.DiskBytes) < 0) {
			t.Errorf("%+v", at)
		}
	})
}
