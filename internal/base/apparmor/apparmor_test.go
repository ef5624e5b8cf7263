package apparmor

import (
	"os"
	"strings"
	"testing"
)

func TestThePackageHasTheSameProfile(t *testing.T) {
	packaged, err := os.ReadFile("../../../packaging/package/apparmor")
	if want := Profile(Packaged); err != nil || string(packaged) != want {
		t.Errorf("packaging/package/apparmor should be (%v):\n%s", err, want)
	}
}

// make cgroup2 shows that AppArmor reads these escapes as they are meant.
func TestAPathIsNoPattern(t *testing.T) {
	const path = "/home/o'b \"é\"/@{a,b}*\\\n/gavel"
	const want = ` "/home/o\047b \042\303\251\042/\100\173a\054b\175\052\134\012/gavel" `
	if got := Profile(path); !strings.Contains(got, want) || !strings.Contains(got, "profile "+Name(path)+" ") {
		t.Errorf("got %s", got)
	}
	if Name(path) == Name(Packaged) || Name(path) == Name("/opt/gavel") {
		t.Errorf("two programs share the name %s", Name(path))
	}
}
