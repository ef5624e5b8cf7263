//go:build linux

package placeoutputs

import (
	"bytes"
	"encoding/binary"
	"os"
	"syscall"
	"testing"

	"gavel/internal/testkit/longtest"
	"gavel/internal/testkit/machineneeds"
)

func TestAReplacedFileKeepsItsOwnerAndGroup(t *testing.T) {
	machineneeds.Root(t)
	inProject(t, 0o022, map[string]string{"file": "mine"})
	must(t, os.Chown("file", 7, 8)) // needs root
	must(t, placeNow(".", []string{"file"}, results(t, map[string]string{"file": "1"})))
	var got syscall.Stat_t
	must(t, syscall.Stat("file", &got))
	if got.Uid != 7 || got.Gid != 8 {
		t.Errorf("the file belongs to %d:%d", got.Uid, got.Gid)
	}
}

// A file of mode 0600 that one colleague could write once became writable for its whole group. Another file got the
// default list of its directory.
func TestAReplacedFileKeepsItsAccessControlList(t *testing.T) {
	longtest.Slow(t)
	type entry struct {
		Tag, Rights uint16
		ID          uint32
	}
	const owner, user, group, mask, others = 1, 2, 4, 16, 32
	acl, err := binary.Append([]byte{2, 0, 0, 0}, binary.LittleEndian, []entry{{owner, 6, 0}, {user, 6, 7}, {group, 0, 0}, {mask, 6, 0}, {others, 0, 0}})
	must(t, err)
	inProject(t, 0o022, map[string]string{"shared": "mine", "d/plain": "mine"})
	must(t, syscall.Setxattr("shared", aclAttribute, acl, 0))
	must(t, syscall.Setxattr("d", "system.posix_acl_default", acl, 0))
	must(t, os.Chmod("d/plain", 0o640))
	before := readACL("shared")

	must(t, placeNow(".", []string{"shared", "d"}, results(t, map[string]string{"shared": "1", "d/plain": "1"})))
	wantText(t, ".", "shared", "1")
	if got := readACL("shared"); got == nil || !bytes.Equal(got, before) {
		t.Errorf("shared has the list %x, want %x", got, before)
	}
	if got := readACL("d/plain"); got != nil {
		t.Errorf("d/plain has the list %x, want none", got)
	}
	wantMode(t, "d/plain", 0o640)
}
