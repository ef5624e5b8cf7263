//go:build linux

package audit

import (
	"errors"
	"io"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"gavel/internal/testkit/longtest"
	"gavel/verify/logleaves"
	"gavel/verify/tlog"
)

// Anything that cannot be the file at its path is reported once, with what it is. An epoch or
// status list of 20 GB was once silently taken for one that is not published yet.
func TestWhatCannotBeTheFileIsNamed(t *testing.T) {
	longtest.Slow(t)
	dir := t.TempDir()
	s := small().Copy()
	check(t, s.Write(dir))
	all := must(ListDir(dir))
	first := func(prefix string) string {
		return all[slices.IndexFunc(all, func(p string) bool { return strings.HasPrefix(p, prefix) })]
	}
	last := uint64(0)
	for i := range s.Items {
		if e := s.Items[i].Epoch; e != nil {
			last = e.Number
		}
	}
	huge := func(name string) error { return errors.Join(os.WriteFile(name, nil, 0o644), os.Truncate(name, 20<<30)) }
	fifo := func(name string) error { return syscall.Mkfifo(name, 0o644) }
	place := func(name string) error { return os.Mkdir(name, 0o755) }
	out := func(name string) error { return os.Symlink("/etc/hostname", name) }
	nowhere := func(name string) error { return os.Symlink("nowhere", name) }
	type misshapen struct {
		path string
		put  func(name string) error
		got  string
	}
	for _, c := range longtest.Some(t, 3, []misshapen{
		{logleaves.EpochPath(2), huge, "more than"}, {logleaves.EpochPath(2), fifo, "a pipe"},
		{logleaves.EpochPath(last), place, "a directory"}, {logleaves.EpochPath(last), out, "a link"},
		{logleaves.StatusPath, place, "a directory"}, {logleaves.StatusPath, nowhere, "a link"},
		{logleaves.TrustedRootPath, fifo, "a pipe"},
		{first("transcript/"), place, "a directory"}, {first("manifest/"), out, "a link"}, {first("vsa/"), huge, "more than"},
		{first("tile/0/"), huge, "more than"}, {first("tile/entries/"), fifo, "a pipe"},
	}) {
		name := filepath.Join(dir, filepath.FromSlash(c.path))
		good := must(os.ReadFile(name))
		check(t, errors.Join(os.Remove(name), c.put(name)))
		var says []string
		for _, d := range auditDir(t, dir, Options{}).Deviations {
			if strings.HasPrefix(d.Field, c.path) || strings.Contains(d.Field, "balance") {
				says = append(says, d.String())
			}
		}
		if len(says) != 1 || !strings.Contains(says[0], "got "+c.got) {
			t.Errorf("%s that is %s: %q", c.path, c.got, says)
		}
		check(t, errors.Join(os.Remove(name), os.WriteFile(name, good, 0o644)))
	}
	check(t, huge(filepath.Join(dir, logleaves.StatusPath)))
	server := httptest.NewServer(tlog.Handler(dir))
	defer server.Close()
	request := Request{URL: server.URL, Fresh: true, Out: io.Discard}
	if r := must(request.Audit(t.Context())); len(r.Deviations) != 1 || !strings.HasPrefix(r.Deviations[0].Got, "more than") {
		t.Errorf("an answer that is too large: %v", r.Deviations)
	}
}
