package recovery

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"gavel/internal/money/payments"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/verify/keys"
)

// findKey returns the private file of a key in one of the directories. It reads only the public files.
func findKey(dirs []string, key raftfsm.ID) (file string, found bool) {
	for _, dir := range dirs {
		entries, _ := os.ReadDir(dir) // the caller can do without the key
		for _, e := range entries {
			file, isPublic := strings.CutSuffix(pathIn(dir, e.Name()), keys.PublicSuffix)
			if !isPublic || !isFile(file) || !isFile(file+keys.PublicSuffix) {
				continue
			}
			if pkix, err := payments.ReadPublicKey(file + keys.PublicSuffix); err == nil && build.AccountID(pkix) == key {
				return file, true
			}
		}
	}
	return "", false
}

// freeKeyFile returns a path in dir at which a key overwrites no other.
func freeKeyFile(dir, name string) string {
	file := pathIn(dir, name)
	for n := 2; isFile(file) || isFile(file+keys.PublicSuffix); n++ {
		file = pathIn(dir, fmt.Sprint(name, "-", n))
	}
	return file
}

// pathIn joins a path that no command takes for a flag.
func pathIn(dir, name string) string {
	path := filepath.Join(dir, name)
	if strings.HasPrefix(path, "-") {
		return "./" + path
	}
	return path
}

func isFile(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode().IsRegular()
}
