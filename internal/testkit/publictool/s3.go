package publictool

import (
	"bytes"
	"crypto/rand"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"gavel/internal/testkit/ports"
)

// S3 is an S3 server, versitygw, on the loopback interface.
type S3 struct {
	// Store is the value for --store. Dir has the objects below its prefix as files.
	Store, Dir string
	// Access and Secret are its credentials, made for this test.
	Access, Secret string

	t             *testing.T
	root, address string
	stop          func()
}

// NewS3 starts a server with one empty bucket. It ends with the test.
func NewS3(t *testing.T) *S3 {
	t.Helper()
	s := &S3{t: t, root: t.TempDir(), address: ports.Free(t, 1), Access: rand.Text(), Secret: rand.Text(), stop: func() {}}
	s.Store, s.Dir = "s3://builds/farm?endpoint=http://"+s.address, filepath.Join(s.root, "builds", "farm")
	if err := os.Mkdir(filepath.Dir(s.Dir), 0o755); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Stop)
	s.Start()
	return s
}

// Start starts the server again after Stop, and waits until it listens.
func (s *S3) Start() {
	s.t.Helper()
	var said bytes.Buffer
	c := exec.Command(Path(s.t, "versitygw"), "--port", s.address, "--quiet", "posix", s.root)
	c.Env = []string{"ROOT_ACCESS_KEY=" + s.Access, "ROOT_SECRET_KEY=" + s.Secret, "AWS_EC2_METADATA_DISABLED=true"}
	c.Stdout, c.Stderr, c.SysProcAttr = &said, &said, &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := c.Start(); err != nil {
		s.t.Fatal(err)
	}
	ended := make(chan struct{})
	go func() { _ = c.Wait(); close(ended) }()
	s.stop = func() { _ = c.Process.Kill(); <-ended }
	for {
		if conn, err := net.Dial("tcp", s.address); err == nil {
			conn.Close()
			return
		}
		select {
		case <-ended:
			s.t.Fatalf("versitygw has ended: %s", &said)
		case <-time.After(20 * time.Millisecond):
		}
	}
}

// Stop kills the server.
func (s *S3) Stop() { s.stop() }
