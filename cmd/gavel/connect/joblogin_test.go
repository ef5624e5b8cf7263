package connect

import (
	"crypto/sha256"
	"os"
	"path/filepath"
	"testing"
)

func TestOnlyALoginsOwnKeyIsReplaced(t *testing.T) {
	file := filepath.Join(t.TempDir(), "key")
	check := func(line string, want bool) {
		t.Helper()
		if err := os.WriteFile(file, []byte(line+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		if got := (&JobSession{record: read(file)}).endsWithin(0); got != want {
			t.Errorf("the key %q is replaced: %v", line, got)
		}
	}
	check("stored", false)
	if err := (&record{Key: sha256.Sum256([]byte("job"))}).write(file); err != nil {
		t.Fatal(err)
	}
	check("job", true)
	check("stored", false)
	check("job", true)
	if err := ForgetJobLogin(file); err != nil {
		t.Fatal(err)
	}
	check("job", false)
}
