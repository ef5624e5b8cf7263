package main

import (
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"gavel/internal/testkit/files"
)

func TestFiguresTable(t *testing.T) {
	got := figuresTable("pkg: gavel/cas/disk\nBenchmarkPut/1KiB-2 \t 5 \t 2500 ns/op 9 MB/s 1.5 x-write 3 x-sync\nBenchmarkGet-2 5 1000 ns/op 7 files\nPASS\n")
	want := "room what ratio to its limit figures cas/disk Put/1KiB 1.50 x-write 2.5 us cas/disk Put/1KiB 3.00 x-sync cas/disk Get 1.0 us 7 files"
	if strings.Join(strings.Fields(got), " ") != want {
		t.Errorf("the table is\n%s", got)
	}
}

// A package that moves must take its line in promised along.
func TestPromisedBenchmarksAreThere(t *testing.T) {
	for _, b := range promised {
		if _, err := os.Stat(filepath.Join("../../..", b.dir)); err != nil {
			t.Error(err)
		}
	}
}

func TestCountCauses(t *testing.T) {
	got, all := countCauses("swapper \n\tff idle\n\ncp \n\tff gavel/cas.x\n\ngavel \n\t1 gavel/raftfsm.Apply\n\t2 github.com/hashicorp/raft.run\n\ngavel \n\t2 github.com/hashicorp/raft.run\n\n")
	want := map[string]int{"idle": 1, "the commands, from fork to exit": 1, "the farm state, with its signatures": 1, "Raft and its disk": 1}
	if all != 4 || !maps.Equal(got, want) {
		t.Errorf("%d samples: %v", all, got)
	}
}

func TestDiskUsageGroupsByTopEntry(t *testing.T) {
	farm := t.TempDir()
	files.Write(t, farm, map[string]string{"coordinator-1/tlog/tile/0": "x", "coordinator-1/tlog/checkpoint": "x", "store/coordinators/coordinator-1/logs/a": "x",
		"worker-1/kept/a": "x", "worker-2/kept/b": "x"})
	got, err := diskUsage(farm)
	inodes := map[string]int64{}
	for name, u := range got.coordinator {
		inodes[name] = u.inodes
	}
	if want := (map[string]int64{"own/": 1, "own/tlog": 2, "own/tlog/tile": 2, "store/": 1, "store/logs": 2}); err != nil || !maps.Equal(inodes, want) {
		t.Errorf("inodes %v, %v", inodes, err)
	}
	if kept := got.workers["workers/kept"]; kept.inodes != 4 {
		t.Errorf("both workers keep %+v", kept)
	}
	if _, err := diskUsage(t.TempDir()); err == nil {
		t.Error("a directory without a coordinator has a usage")
	}
}
