package native

import (
	"os"
	"os/exec"
	"strconv"
	"testing"
)

// A worker shares its group with its spawner, and under gavel up with the other nodes. Earlier it took them
// for strangers, and did not use the group that was delegated to it.
func TestOnlyTheFamilyIsMoved(t *testing.T) {
	child, ended := exec.Command("sleep", "600"), exec.Command("true")
	if err := child.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() { _, _ = child.Process.Kill(), child.Wait() }()
	if err := ended.Run(); err != nil {
		t.Fatal(err)
	}
	for pid, want := range map[int]bool{os.Getpid(): false, child.Process.Pid: false, ended.Process.Pid: false, os.Getppid(): true, 0: true} {
		if got := isForeign(strconv.Itoa(pid), topGavelProcess()); got != want {
			t.Errorf("process %d is foreign: %t, want %t", pid, got, want)
		}
	}
}

// The workers of gavel up start in the leaf that the first of them has made.
func TestTheLeafStandsForItsParent(t *testing.T) {
	places, err := findCgroups("30 20 0:26 / /sys/fs/cgroup rw - cgroup2 cgroup2 rw\n", "0::/farm.service/"+leafName+"\n")
	if err != nil || places[0].dirs[""] != "/sys/fs/cgroup/farm.service" {
		t.Errorf("%v: %v", places, err)
	}
}
