package farmdir

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"gavel/api/refusal"
	"gavel/cas/tree/secret"
	"gavel/internal/base/dataformat"
	"gavel/internal/base/hostos"
	"gavel/verify/diff"
)

// IsFarm reports whether dir is the directory of a farm, or of one of its nodes. It looks for the files that gavel
// writes there, so it also recognises a renamed copy, a stopped farm and a partly created one.
func IsFarm(dir string) bool {
	d := Dir(dir)
	var f File
	if readObject(d.File(), &f) && len(f.Endpoints) > 0 && (f.ClusterKey != "" || f.Requester.Key != "") {
		return true
	}
	var s struct { // of up.json
		Coordinators int   `json:"coordinators"`
		GRPCPorts    []int `json:"grpc_ports"`
	}
	if readObject(d.Settings(), &s) && s.Coordinators > 0 && len(s.GRPCPorts) > 0 {
		return true
	}
	if isRegular(dir, LockName) && isRegular(dir, NodesLockName) { // these exist before the farm has keys
		return true
	}
	if isRegular(dir, dataformat.Name) && isRegular(dir, filepath.Base(d.Genesis())) { // a machine of a real farm
		return true
	}
	return slices.ContainsFunc([]string{KeyAdmin, KeyCluster, KeyRequester}, func(name string) bool { return SecretAt(d.Key(name)) == secret.Key }) || isNodeDir(dir)
}

// isNodeDir reports whether dir is the directory of a coordinator or a worker.
func isNodeDir(dir string) bool {
	regular := func(name string) bool { return isRegular(dir, name) }
	// The beginning of a large journal does not show whose it is, and a worker that has not started has none.
	if regular(dataformat.Name) && slices.ContainsFunc([]string{"journal.db", "evidence.db", "worker.json"}, regular) {
		return true
	}
	return slices.ContainsFunc([]string{"journal.db", "evidence.db", "beacon-share.pem", "beacon-dealing.pem"}, func(name string) bool {
		kind := SecretAt(filepath.Join(dir, name))
		return kind == secret.Journal || kind == secret.Share
	})
}

func isRegular(dir, name string) bool {
	info, err := os.Lstat(filepath.Join(dir, name))
	return err == nil && info.Mode().IsRegular()
}

// readObject reads a small JSON file into a value, and reports whether it could.
func readObject(path string, into any) bool {
	info, err := os.Lstat(path)
	if err != nil || !info.Mode().IsRegular() {
		return false
	}
	raw, err := ReadFile(path, MaxFarmFileBytes)
	return err == nil && json.Unmarshal(raw, into) == nil
}

// SecretAt returns the kind of gavel secret, such as a private key, that the file at path contains. It returns
// secret.None if the file cannot be read.
func SecretAt(path string) secret.Kind {
	if info, err := os.Lstat(path); err != nil || !info.Mode().IsRegular() {
		return secret.None
	}
	return secret.Of(Head(path))
}

// Head reads the beginning of a regular file. It returns nil if the file cannot be read; the
// upload will then report the error.
func Head(path string) []byte {
	f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK|hostos.NoFollow, 0)
	if err != nil {
		return nil
	}
	defer f.Close()
	head := make([]byte, secret.HeadBytes)
	n, _ := io.ReadFull(f, head) // most are shorter
	return head[:n]
}

// CheckSources returns an error if the directory to build is a farm's directory, or a part of one such as keys/. Other
// directories inside a farm's directory are allowed.
func CheckSources(dir string) error {
	real, err := filepath.Abs(dir)
	if err == nil {
		real, err = filepath.EvalSymlinks(real)
	}
	if err != nil {
		return refusal.Unsubmitted(fmt.Errorf("reading the directory to build: %w", err))
	}
	part := IsFarm(real)
	for at := real; !part && at != filepath.Dir(at); at = filepath.Dir(at) {
		own := slices.Contains([]string{"keys", "store"}, filepath.Base(at)) || isNodeDir(at)
		part = own && IsFarm(filepath.Dir(at))
	}
	if !part {
		return nil
	}
	return refusal.Because(errors.New(diff.QuoteWhole(dir) + " is the directory of a farm, or part of one: every builder would get the farm's private keys. Nothing was submitted. Give your source directory instead. A farm's directory inside your sources is fine, because it is not uploaded"))
}
