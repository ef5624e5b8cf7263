package logins

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"gavel/internal/base/shortid"
	"gavel/internal/farmdir"
)

// Login holds the farm and the key that gavel login saves for a user.
type Login struct {
	// Farm lists the addresses of the farm's coordinators.
	Farm []string `json:"farm"`
	// Cluster is the farm's id, in hex.
	Cluster string `json:"cluster"`
	// Key is an exported key line, or the absolute path of the key's file.
	Key string `json:"key"`
}

// loginPath returns the path of the saved login, which is in the user's configuration directory.
func loginPath() (string, error) {
	dir, err := os.UserConfigDir()
	if err != nil {
		return "", fmt.Errorf("finding your configuration directory: %w", err)
	}
	return filepath.Join(dir, "gavel", "login.json"), nil
}

// KeyPath returns the place for the key of an account that gavel login opens. It lies beside the saved login. name must be
// a valid name of an account.
func KeyPath(cluster [32]byte, name string) (string, error) {
	path, err := loginPath()
	return filepath.Join(filepath.Dir(path), "keys", fmt.Sprintf("%s-%x", name, cluster[:8]), "key"), err
}

// ReadLogin returns the login that gavel login saved, or nil if there is none.
func ReadLogin() (*Login, error) {
	path, err := loginPath()
	if err != nil {
		return nil, nil // without such a directory nobody logged in
	}
	raw, err := farmdir.ReadFile(path, farmdir.MaxFarmFileBytes)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	l := new(Login)
	if err == nil {
		err = json.Unmarshal(raw, l)
	}
	if _, bad := l.cluster(); err == nil && bad != nil {
		err = bad
	}
	if err != nil {
		return nil, fmt.Errorf("reading the saved login: %s: %w. Run `gavel logout` to remove the saved login", path, err)
	}
	return l, nil
}

// cluster returns the farm's id.
func (l *Login) cluster() (id [32]byte, err error) { return ParseCluster(l.Cluster) }

// ParseCluster reads the id of a cluster, as gavel cluster status prints it.
func ParseCluster(text string) (id [32]byte, err error) {
	id, ok := shortid.Whole(text)
	if !ok {
		return id, errors.New("the farm id must be 64 hexadecimal digits; `gavel cluster status` prints the id")
	}
	return id, nil
}

// Write saves the login in a file that only the user can read, and returns the file's path.
func (l *Login) Write() (path string, err error) {
	if path, err = loginPath(); err != nil {
		return "", err
	}
	raw, err := json.MarshalIndent(l, "", "  ")
	if err == nil {
		err = os.MkdirAll(filepath.Dir(path), 0o700)
	}
	if err == nil {
		err = farmdir.WriteFile(path, append(raw, '\n'), 0o600)
	}
	return path, err
}

// Forget deletes the login that gavel login saved. It reports whether there was one.
func Forget() (bool, error) {
	path, err := loginPath()
	if err != nil {
		return false, nil
	}
	err = os.Remove(path)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}
