package logins

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestAWorkersDirectoryNamesItsFarmAndKey(t *testing.T) {
	farm := t.TempDir()
	dir := filepath.Join(farm, "worker-1")
	locate := func(config string) (*Place, error) {
		t.Helper()
		if err := os.MkdirAll(dir, 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(dir, "worker.json"), []byte(config), 0o600); err != nil {
			t.Fatal(err)
		}
		return Locate(dir)
	}
	const rest = `"dir": ".", "key_file": "key", "endpoints": ["farm.example:7300"], "slots": 2}`
	p, err := locate(`{"cluster": "` + strings.Repeat("ab", 32) + `", ` + rest)
	if err != nil || p.Dir != "" || p.Cluster[0] != 0xab || p.WorkerKey != filepath.Join(dir, "key") || p.String() != dir || !slices.Equal(p.Addresses, []string{"farm.example:7300"}) {
		t.Errorf("a worker that has joined: %+v, %v", p, err)
	}
	for _, bad := range []string{"{", "{}", "{" + rest} {
		if _, err := locate(bad); err == nil || !strings.Contains(err.Error(), "worker.json") {
			t.Errorf("%s: %v", bad, err)
		}
	}
	if err := os.WriteFile(filepath.Join(farm, "farm.json"), []byte("{}"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(filepath.Join(dir, "worker.json"), filepath.Join(dir, "worker-1.json")); err != nil {
		t.Fatal(err)
	}
	if p, err := Locate(dir); err != nil || string(p.Dir) != farm || p.WorkerKey != filepath.Join(dir, "key") {
		t.Errorf("a worker of gavel up: %+v, %v", p, err)
	}
}

// Commands said that the directory of gavel up --join held no farm.
func TestTheDirectoryOfAWorkersMachineNamesItsWorker(t *testing.T) {
	machine := t.TempDir()
	dir := filepath.Join(machine, "worker")
	config := `{"cluster": "` + strings.Repeat("ab", 32) + `", "dir": ".", "key_file": "key", "endpoints": ["farm.example:7300"]}`
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "worker.json"), []byte(config), 0o600); err != nil {
		t.Fatal(err)
	}
	if p, err := Locate(machine); err != nil || p.WorkerKey != filepath.Join(dir, "key") || !slices.Equal(p.Addresses, []string{"farm.example:7300"}) {
		t.Errorf("%+v, %v", p, err)
	}
}

// A seller had to give --farm to every command, because her ./farm has no farm.json.
func TestASellersDirectoryIsFoundButNotTrusted(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("GAVEL_FARM", "")
	dir := filepath.Join("farm", "worker")
	config := `{"cluster": "` + strings.Repeat("ab", 32) + `", "dir": ".", "key_file": "key", "endpoints": ["farm.example:7300"]}`
	if err := os.MkdirAll(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "worker.json"), []byte(config), 0o600); err != nil {
		t.Fatal(err)
	}
	if p, err := Locate(""); err != nil || p.WorkerKey != filepath.Join(dir, "key") || p.Chosen() {
		t.Errorf("the place is %+v, %v", p, err)
	}
}
