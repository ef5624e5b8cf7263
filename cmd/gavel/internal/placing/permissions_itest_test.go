//go:build itest && unix

package placing

import (
	"os"
	"syscall"
	"testing"
)

func TestAReplacedFileKeepsItsOwnerAndGroup(t *testing.T) {
	inProject(t, 0o022, map[string]string{"file": "mine"})
	must(t, os.Chown("file", 7, 8)) // needs root
	must(t, placeNow(".", []string{"file"}, results(t, map[string]string{"file": "1"})))
	var got syscall.Stat_t
	must(t, syscall.Stat("file", &got))
	if got.Uid != 7 || got.Gid != 8 {
		t.Errorf("the file belongs to %d:%d", got.Uid, got.Gid)
	}
}
