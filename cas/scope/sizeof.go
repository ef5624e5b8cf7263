//go:build linux

package scope

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"strconv"
	"strings"
)

// SizeOf returns the size of the blob with a hash, if an account may read it. It reads all grants of the account, so it
// is for stores that cannot be asked without a size.
func (a *Accounts) SizeOf(account [32]byte, hash string) (size int64, found bool, err error) {
	if a.lists != nil {
		list := a.lists.of(account)
		if err := list.Follow(); err != nil {
			return 0, false, err
		}
		for _, grant := range list.All() {
			if d := grant.Digest(); d.Hash == hash {
				return d.Size, true, nil
			}
		}
	}
	dir, err := os.Open(a.account(account))
	if err == nil {
		defer dir.Close()
	}
	for prefix := hash + "-"; err == nil; {
		var names []string
		names, err = dir.Readdirnames(4096)
		for _, name := range names {
			if rest, ok := strings.CutPrefix(name, prefix); ok {
				size, err = strconv.ParseInt(rest, 10, 64)
				return size, err == nil, err
			}
		}
	}
	if err == io.EOF || errors.Is(err, fs.ErrNotExist) {
		err = nil
	}
	return 0, false, err
}
