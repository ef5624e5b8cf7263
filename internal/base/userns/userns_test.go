package userns

import (
	"strings"
	"testing"
)

// A container on Ubuntu was once told to change a setting of its host, and root with a strict umask was sent to Docker.
func TestChangeNamesOnlyACauseThatIsThere(t *testing.T) {
	const (
		status   = "/proc/self/status"
		usual    = "Name:\tgavel\nCapBnd:\t000001ffffffffff\nSeccomp:\t0"
		filtered = "Name:\tgavel\nCapBnd:\t000001ffffffffff\nSeccomp:\t2"
		limited  = "Name:\tgavel\nCapBnd:\t00000000a80425fb\nSeccomp:\t0"
		ubuntu   = "/proc/sys/kernel/apparmor_restrict_unprivileged_userns"
		debian   = "/proc/sys/kernel/unprivileged_userns_clone"
	)
	type texts = map[string]string
	for name, c := range map[string]struct {
		files texts // also the environment
		root  bool
		want  string
	}{
		"nothing forbids them":   {files: texts{status: usual, ubuntu: "0", debian: "1"}},
		"another system":         {},
		"a container on Ubuntu":  {files: texts{status: filtered, "/.dockerenv": "", ubuntu: "1"}, want: "docker run --privileged"},
		"a privileged container": {files: texts{status: usual, "/.dockerenv": ""}, root: true},
		"podman":                 {files: texts{status: limited, "/run/.containerenv": ""}, want: "podman run --privileged"},
		"a pod":                  {files: texts{status: limited, "KUBERNETES_SERVICE_HOST": "192.0.2.1"}, want: "privileged: true"},
		"root without its right": {files: texts{status: limited}, root: true, want: "CAP_SYS_ADMIN"},
		"Ubuntu":                 {files: texts{status: usual, ubuntu: "1"}, want: `"/home/a b/gavel" flags=(unconfined) {   userns, }' | sudo tee /etc/apparmor.d/gavel-`},
		"Ubuntu, as root":        {files: texts{status: usual, ubuntu: "1"}, root: true},
		"Ubuntu, with a profile": {files: texts{status: usual, ubuntu: "1", "/proc/self/attr/current": "gavel (unconfined)"}},
		"an old Debian":          {files: texts{status: usual, debian: "0"}, want: "echo kernel.unprivileged_userns_clone=1 | sudo tee -a /etc/sysctl.d/"},
		"none for anybody":       {files: texts{status: usual, "/proc/sys/user/max_user_namespaces": "0"}, root: true, want: "user.max_user_namespaces=10000"},
		"a hardened unit":        {files: texts{status: filtered, "INVOCATION_ID": "1"}, want: "RestrictNamespaces="},
	} {
		m := machine{root: c.root, program: "/home/a b/gavel", env: func(name string) string { return c.files[name] }}
		m.files = func(path string) (string, bool) { text, ok := c.files[path]; return text, ok }
		if got := m.change(); !strings.Contains(got, c.want) || c.want == "" && got != "" || strings.Contains(got, "\n") {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}
