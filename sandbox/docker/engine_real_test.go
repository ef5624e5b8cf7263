//go:build linux

package docker

import (
	"errors"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"gavel/sandbox"
)

func TestUserWhoMayNotAccessTheEngine(t *testing.T) {
	needEngine(t)
	c := Config{Owner: "me", ScratchDir: t.TempDir()}
	socket := filepath.Join(c.ScratchDir, "s")
	c.Host = "unix://" + socket
	l, err := net.Listen("unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	if err := os.Chmod(socket, 0); err != nil {
		t.Fatal(err)
	}
	if err := syscall.Seteuid(sandbox.UID); err != nil { // root may access every socket
		t.Fatal(err)
	}
	defer syscall.Seteuid(0)
	_, err = New(t.Context(), c)
	if !errors.Is(err, sandbox.ErrUnavailable) || !errors.Is(err, fs.ErrPermission) || !strings.Contains(err.Error(), "run the worker as root") {
		t.Errorf("error %v", err)
	}
}
