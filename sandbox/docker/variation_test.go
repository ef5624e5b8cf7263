//go:build linux

package docker

import (
	"bytes"
	"encoding/json"
	"slices"
	"testing"

	"gavel/sandbox"
	"gavel/sandbox/container"
)

// withVolumes returns an image whose config declares these volumes. Its variable would make PID 1 print.
func withVolumes(t *testing.T, img sandbox.Image, dirs ...string) sandbox.Image {
	t.Helper()
	var config map[string]any
	if err := json.Unmarshal(img.Config, &config); err != nil {
		t.Fatal(err)
	}
	volumes := map[string]any{}
	for _, d := range dirs {
		volumes[d] = map[string]any{}
	}
	config["config"] = map[string]any{"Volumes": volumes, "Env": []string{"GODEBUG=inittrace=1"}}
	var err error
	if img.Config, err = json.Marshal(config); err != nil {
		t.Fatal(err)
	}
	return img
}

func TestVariedPathBelowAVolume(t *testing.T) {
	needEngine(t)
	r := newRunner(t)
	closing(t, r)
	root := take(t, r, withVolumes(t, unique(t, "x"), "/build", "/build/other"))
	s, log := shell(t, root, "pwd -P; echo x > made && cat made; for d in /build /build/v3 /build/other; do { echo x > $d/new; } 2>/dev/null && echo \"$d is writable\"; done; true")
	s.Variation.WorkRoot, s.Outputs = "/build/v3/tree", []string{"made"}
	if res := mustRun(t, r, s); res.Status != sandbox.Exited || log.String() != "/build/v3/tree\nx\n" {
		t.Errorf("%+v, log %q", res, log)
	}
	noLeftovers(t, r)
}

// An honest Docker worker was convicted, because the engine made the directory of one volume and changed the time of another.
func TestConfigOfAnImageInTheEngineHasNoEffect(t *testing.T) {
	needEngine(t)
	for name, c := range map[string]struct {
		listed  bool
		volumes []string
	}{
		"loaded by an earlier release": {false, []string{"/bin", "/absent"}},
		"listed":                       {true, []string{"/bin", "/absent"}},
		"listed with variables only":   {true, nil},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRunner(t, func(c *Config) { c.DropImages, c.NoSpare, c.Images = true, true, "" })
			closing(t, r)
			plain := unique(t, name)
			img := withVolumes(t, plain, c.volumes...)
			tag := r.tag(img.Root())
			if c.listed {
				tag, r.config.Images = "gavel-test:"+container.NewRunID(), img.Root()
			}
			if _, err := r.load(t.Context(), img, tag); err != nil {
				t.Fatal(err)
			}
			defer func() {
				noLeftovers(t, r)
				if err := r.untag(t.Context(), tag); err != nil {
					t.Error(err)
				}
			}()
			see := func(root string) string {
				s, log := shell(t, root, "ls /; stat -c %Y /bin; grep -c . /proc/self/mountinfo")
				mustRun(t, r, s)
				return log.String()
			}
			got := see(img.Root())
			if roots, err := r.Roots(t.Context()); err != nil || !slices.Equal(roots, []string{img.Root()}) {
				t.Errorf("roots %q, %v", roots, err)
			}
			if want := see(take(t, r, plain)); got != want {
				t.Errorf("the build sees %q, want %q", got, want)
			}
		})
	}
}

// A container inherits the exposed ports of its image. The runner must still be able to inspect it, as it does with a spare.
func TestListedImageThatExposesARangeOfPorts(t *testing.T) {
	needEngine(t)
	img, tag := withVolumes(t, unique(t, "ports")), "gavel-test:"+container.NewRunID()
	img.Config = bytes.Replace(img.Config, []byte(`"Volumes":{}`), []byte(`"ExposedPorts":{"8000-8010/tcp":{}}`), 1)
	r := newRunner(t, func(c *Config) { c.DropImages, c.Images = true, img.Root() })
	closing(t, r)
	if _, err := r.load(t.Context(), img, tag); err != nil {
		t.Fatal(err)
	}
	defer func() {
		noLeftovers(t, r)
		if err := r.untag(t.Context(), tag); err != nil {
			t.Error(err)
		}
	}()
	s, log := shell(t, img.Root(), "echo ran")
	if res := mustRun(t, r, s); res.Status != sandbox.Exited || log.String() != "ran\n" {
		t.Errorf("%+v, log %q", res, log)
	}
	if r.spare == nil {
		t.Fatal("no spare is made")
	}
	<-r.spare.made
	if r.spare.process == nil {
		t.Error("the spare has failed")
	}
}
