package up

import (
	"os"
	"strings"
	"testing"

	"gavel/api/invitation"
	"gavel/internal/farmdir"
	"gavel/internal/testkit/files"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

func invitationFor(t *testing.T, role escrow.Role, farm byte) string {
	v, err := invitation.New(build.JoinInvitation{Cluster: build.ID{farm}, Role: role}, []string{"127.0.0.1:1"}, func(m []byte) ([]byte, error) { return m, nil })
	if err != nil {
		t.Fatal(err)
	}
	return v.Text()
}

// refusalOf runs gavel up, which must refuse the line before it starts anything.
func refusalOf(t *testing.T, dir, line string) string {
	c := Command()
	c.SetArgs(append(strings.Fields(line), "--farm", dir))
	c.SilenceErrors, c.SilenceUsage = true, true
	err := c.ExecuteContext(t.Context())
	if err == nil {
		t.Fatalf("gavel up %s is not refused", line)
	}
	return err.Error()
}

func TestAWrongLineForANewMachineLeavesNoFile(t *testing.T) {
	worker, coordinator := invitationFor(t, escrow.Worker, 1), invitationFor(t, escrow.Coordinator, 1)
	for line, want := range map[string]string{
		"--private --machines 4 --log-format xml": "xml",
		"--machines 1": "want 2 to 64",
		"--private --machines 4 --coordinators 2":                          "want an odd number",
		"--private --machines 2 --coordinators 3":                          "needs as many machines",
		"--machines 3 --coordinators 3":                                    "give --machines 10 or more",
		"--machines 4":                                                     "give --machines 8 or more",
		"--machines 7 --treasurer new":                                     "lacks 1 seller.",
		"--private --machines 2":                                           "give --machines 3 or more",
		"--machines 8 --rate 0.01":                                         "--rate is for a seller's machine",
		"--stake 100":                                                      "add --join",
		"--stake 100 --join " + coordinator:                                "--stake is for a seller's machine",
		"--rate 0 --join " + worker:                                        "want more than 0",
		"--stake 0 --join " + worker:                                       "want more than 0",
		"--private --machines 4 --workers 2":                               "--workers is only for a trial farm",
		"--advertise farm.example":                                         "add --machines",
		"--machines 4 --join " + worker:                                    "only one of them",
		"--private --join " + worker:                                       "--private counts only when a farm is founded",
		"--listen 127.0.0.1:0 --join " + worker:                            "has only a worker",
		"--join " + worker[:len(worker)-1]:                                 "not intact",
		"--join " + worker + "," + worker:                                  "two invitations for a worker",
		"--join " + coordinator + "," + invitationFor(t, escrow.Worker, 2): "different farms",
	} {
		dir := t.TempDir()
		got := refusalOf(t, dir, line)
		if left, _ := os.ReadDir(dir); !strings.Contains(got, want) || len(left) > 0 {
			t.Errorf("%s: the error is %q, want %q; it leaves %v", invitation.Hide(line), got, want, left)
		}
	}
}

func TestATrialFarmDoesNotBecomeARealOne(t *testing.T) {
	dir := t.TempDir()
	files.Write(t, dir, map[string]string{"up.json": "{}"})
	if got := refusalOf(t, dir, "--private --machines 4"); !strings.Contains(got, "holds a trial farm") {
		t.Errorf("the error is %q", got)
	}
}

// Under systemd each start has the flags of the first one.
func TestALaterStartMayRepeatItsFlagsButNotChangeThem(t *testing.T) {
	dir := farmdir.Dir(t.TempDir())
	files.Write(t, string(dir), map[string]string{"coordinator.json": "{}", recordName: `{"flags": {"machines": "4", "private": "true", "retain": "9d"}}`})
	for line, want := range map[string]string{
		"":                        "taken",
		"--private --machines 4":  "taken",
		"--retain 1d":             "--retain counts only at a coordinator's first start",
		"--public-log":            "taken",
		"--log-level debug":       "taken",
		"--machines 5":            "--machines counts only when a farm is founded",
		"--listen 192.0.2.1:7300": "taken",
	} {
		flags := Command().Flags()
		r, err := readRecord(dir)
		if err != nil || flags.Parse(strings.Fields(line)) != nil {
			t.Fatal(line, err)
		}
		got := "taken"
		if err := r.take(flags, flagUse{hasCoordinator: true}); err != nil {
			got = err.Error()
		}
		if !strings.HasPrefix(got, want) {
			t.Errorf("%q gives %q, want %q", line, got, want)
		}
	}
}
