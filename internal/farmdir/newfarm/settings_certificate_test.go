package newfarm

import (
	"log/slog"
	"path/filepath"
	"strings"
	"testing"

	"gavel/internal/node/tlsfiles"
)

// Coordinators get absolute paths. The files stay for later starts, until --tls-certificate none.
func TestTheOperatorsCertificate(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	if _, err := tlsfiles.SelfSigned("my.crt", "my.key", "farm.example", slog.Default()); err != nil {
		t.Fatal(err)
	}
	s := settings()
	resume := func(certificate, key string, given bool) error {
		want := settings()
		want.TLSCertificate, want.TLSKey = certificate, key
		return s.Resume("farm", want, func(flag string) bool { return given && strings.HasPrefix(flag, "tls-") })
	}
	for says, key := range map[string]string{"must be used together": "", "lost.key": "lost.key"} {
		if err := resume("my.crt", key, true); err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("key %q: %v", key, err)
		}
	}
	for _, err := range []error{resume("my.crt", "my.key", true), resume("", "", false), s.ChoosePorts()} {
		if err != nil {
			t.Fatal(err)
		}
	}
	certificate, key := filepath.Join(dir, "my.crt"), filepath.Join(dir, "my.key")
	if c := written(t, s); c.TLSCertificate != certificate || c.TLSKey != key {
		t.Errorf("gavel up writes %+v", c)
	}
	if err := resume("none", "my.key", true); err != nil || written(t, s).TLSCertificate != "" {
		t.Errorf("none leaves %q: %v", s.TLSCertificate, err)
	}
	m := Machine{Dir: "farm", Listen: "127.0.0.1:0", TLSCertificate: "my.crt", TLSKey: "my.key"}
	if c, err := m.Config(); err != nil || c.TLSCertificate != certificate || c.TLSKey != key {
		t.Errorf("gavel cluster init writes %+v: %v", c, err)
	}
}
