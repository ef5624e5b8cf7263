package sandbox

import (
	"errors"
	"testing"
)

func TestProfileAmong(t *testing.T) {
	owners, oneUser := Profile{Number: 1}, Profile{Number: 1, OneUser: true}
	both, rootless, container := []Profile{owners, oneUser}, []Profile{oneUser}, []Profile{owners}
	for _, c := range []struct {
		root  string
		asked Profile
		given []Profile
		want  string // empty if it is refused
	}{
		{"image", Profile{}, both, "1"}, {"image", Profile{}, rootless, "1-one-user"}, {"image", Profile{}, []Profile{{Number: 2}, owners}, "1"},
		{"image", owners, both, "1"}, {"image", oneUser, both, "1-one-user"},
		{"image", owners, rootless, ""}, {"image", oneUser, container, ""}, {"image", Profile{Number: 2}, both, ""},
		{HostRoot, owners, rootless, "1-one-user"}, {HostRoot, oneUser, both, "1-one-user"}, {HostRoot, Profile{Number: 2}, both, ""},
	} {
		got, err := Spec{Root: c.root, Profile: c.asked}.ProfileAmong(c.given)
		if errors.Is(err, ErrRefused) != (c.want == "") || err == nil && got.String() != c.want {
			t.Errorf("%+v: %v, %v", c, got, err)
		}
	}
}

func TestOnlyTheSecondProfileHasADefaultOfOneCPU(t *testing.T) {
	for _, c := range []struct {
		number             uint32
		limit, want        int64
		varied, wantSeeing int
	}{{0, 0, 0, 0, 0}, {1, 0, 0, 0, 0}, {2, 0, 1000, 0, 1}, {2, 2500, 2500, 0, 3}, {2, 0, 1000, 2, 2}} {
		s := Spec{Root: HostRoot, Argv: []string{"nproc"}, InputDir: "/in", OutputDir: "/out", Profile: Profile{Number: c.number}}
		s.Limits.CPUMillis = c.limit
		s.Variation.CPUs = c.varied
		complete, err := s.Complete()
		if err != nil || complete.Limits.Quota() != c.want || s.Surroundings().CPUs != c.wantSeeing {
			t.Errorf("%+v: the quota is %d, and the command sees %d CPUs (%v)", c, complete.Limits.Quota(), s.Surroundings().CPUs, err)
		}
	}
}
