package service

import (
	"testing"

	"gavel/raftfsm/build"
)

func TestTheCommonSizeIsWhatThreeDomainsHave(t *testing.T) {
	type machine struct {
		domain string
		size   uint32
	}
	for _, c := range []struct {
		machines []machine
		want     uint32
	}{
		{nil, 0},
		{[]machine{{"a", 8}, {"b", 2}}, 2},
		{[]machine{{"a", 1}, {"b", 4}, {"c", 16}, {"d", 8}}, 4},
		{[]machine{{"a", 64}, {"a", 64}, {"a", 1}, {"b", 4}, {"c", 2}}, 2},
		{[]machine{{"a", 0}, {"a", 1}, {"b", 0}, {"c", 8}, {"d", 2}}, 8},
		{[]machine{{"a", 0}, {"b", 0}, {"c", 0}, {"d", 2}}, 0},
	} {
		sizes := domainSizes{}
		for _, m := range c.machines {
			sizes.add(m.domain, build.Room{CPUMillis: m.size, MemoryBytes: uint64(m.size) << 30})
		}
		if cpuMillis, memoryBytes := sizes.common(); cpuMillis != c.want || memoryBytes != uint64(c.want)<<30 {
			t.Errorf("%v: got %d and %d, want %d", c.machines, cpuMillis, memoryBytes, c.want)
		}
	}
}
