package userns

import (
	"os"
	"strings"
	"testing"
)

func TestThePackageHasTheSameProfile(t *testing.T) {
	packaged, err := os.ReadFile("../../../packaging/package/apparmor")
	if want := AppArmorProfile(AppArmorPackaged); err != nil || string(packaged) != want {
		t.Errorf("packaging/package/apparmor should be (%v):\n%s", err, want)
	}
}

// make cgroup2 shows that AppArmor reads these escapes as they are meant.
func TestAPathIsNoPattern(t *testing.T) {
	const path = "/home/o'b \"é\"/@{a,b}*\\\n/gavel"
	const want = ` "/home/o\047b \042\303\251\042/\100\173a\054b\175\052\134\012/gavel" `
	if got := AppArmorProfile(path); !strings.Contains(got, want) || !strings.Contains(got, "profile "+AppArmorName(path)+" ") {
		t.Errorf("got %s", got)
	}
	if AppArmorName(path) == AppArmorName(AppArmorPackaged) || AppArmorName(path) == AppArmorName("/opt/gavel") {
		t.Errorf("two programs share the name %s", AppArmorName(path))
	}
}
