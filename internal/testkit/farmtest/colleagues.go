package farmtest

import (
	"path/filepath"

	"gavel/api/client"
)

// Colleagues opens accounts under one operator of a private farm, and returns the paths of their keys.
func (f *Farm) Colleagues(operator string, names ...string) (keys []string) {
	f.T.Helper()
	admit := []string{"account", "admit", operator}
	for _, name := range names {
		key := filepath.Join(f.Dir, "keys", name)
		if code, _, stderr := Call(f.T.Context(), "keys", "new", key); code != client.ExitDone {
			f.T.Fatalf("gavel keys new: %s", stderr)
		}
		f.Cli(client.ExitDone, "account", "open", name, "--key", key)
		keys, admit = append(keys, key), append(admit, key+".pub")
	}
	f.Cli(client.ExitDone, admit...)
	return keys
}
