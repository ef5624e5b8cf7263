package audit

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"testing"

	"gavel/internal/proof/logarchive"
	"gavel/internal/testkit/longtest"
	"gavel/verify/tlog"
)

// failingSource fails for one path, as a process without file descriptors does. It records the paths that were read.
type failingSource struct {
	tlog.Source
	failing string
	read    sync.Map
}

func (s *failingSource) Read(ctx context.Context, path string, limit int64) ([]byte, error) {
	if path == s.failing {
		return nil, syscall.EMFILE
	}
	content, err := s.Source.Read(ctx, path, limit)
	if err == nil {
		s.read.Store(filepath.Dir(filepath.Dir(path))+filepath.Ext(path), path) // one path of each kind
	}
	return content, err
}

func TestAFailedReadIsNoViolationAndLeavesNoExport(t *testing.T) {
	longtest.Slow(t)
	served := t.TempDir()
	check(t, small().Copy().Write(served))
	whole := &failingSource{Source: tlog.NewDir(served, logarchive.Open(served, nil))}
	must(Export(t.Context(), whole, t.TempDir(), Options{}))
	for _, path := range whole.read.Range {
		top := t.TempDir()
		report, err := Export(t.Context(), &failingSource{Source: whole.Source, failing: path.(string)}, filepath.Join(top, "copy"), Options{})
		if left := must(os.ReadDir(top)); !errors.Is(err, syscall.EMFILE) || len(left) > 0 {
			t.Errorf("without %s the export gives %+v, %v, and leaves %v", path, report, err, left)
		}
	}
}
