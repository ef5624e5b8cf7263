//go:build linux

package dataformat

import (
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"

	"gavel/internal/testkit/faults"
)

var current, newer = strconv.Itoa(Current), strconv.Itoa(Current + 1)

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func marked(t testing.TB, content string) string {
	dir := t.TempDir()
	check(t, os.WriteFile(filepath.Join(dir, Name), []byte(content), 0o644))
	return dir
}

// onlyMark returns the content of the mark, which must be the directory's only file.
func onlyMark(t *testing.T, dir string) string {
	t.Helper()
	if entries, err := os.ReadDir(dir); err != nil || len(entries) != 1 {
		t.Fatalf("%s has %v (%v), want only the mark", dir, entries, err)
	}
	raw, err := os.ReadFile(filepath.Join(dir, Name))
	check(t, err)
	return string(raw)
}

func TestOlderDirectoriesGetTheMark(t *testing.T) {
	dirs := []string{t.TempDir(), filepath.Join(t.TempDir(), "a", "b"), marked(t, "9\n"), marked(t, "1")}
	check(t, Mark(dirs...))
	for _, dir := range dirs {
		info, err := os.Stat(filepath.Join(dir, Name))
		check(t, err)
		if got := onlyMark(t, dir); got != current+"\n" || info.Mode() != 0o644 {
			t.Errorf("the mark is %q with mode %v", got, info.Mode())
		}
	}
}

// saved returns a number as editors and shells save it.
func saved(number string) []string {
	utf16 := "\xff\xfe"
	for _, c := range number + "\r\n" {
		utf16 += string(c) + "\x00"
	}
	return []string{number, number + "\n", number + "\r\n", number + "\r", "\ufeff" + number + "\r\n", "\n \t" + number + "  \n\n", utf16}
}

// A current mark is not written again, so a node also starts on a full disk.
func TestTheCurrentMarkStays(t *testing.T) {
	for _, content := range saved(current) {
		dir := marked(t, content)
		check(t, Mark(dir))
		if got := onlyMark(t, dir); got != content {
			t.Errorf("the mark %q became %q", content, got)
		}
	}
}

// refused checks that a directory is refused in one line, and that the one named before it stays as it is.
func refused(t *testing.T, dir string, says ...string) {
	t.Helper()
	other := filepath.Join(t.TempDir(), "other")
	for _, err := range []error{Check(other, dir), Mark(other, dir)} {
		if !errors.Is(err, ErrRefused) {
			t.Fatalf("got %v, want a refusal that says %q", err, says)
		}
		for _, want := range append(says, dir, "gavel version") {
			if !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "\n") {
				t.Errorf("%q is not one line that says %q", err, want)
			}
		}
	}
	if _, err := os.Stat(other); err == nil {
		t.Error("another directory was made")
	}
}

func TestANewerFormatIsRefused(t *testing.T) {
	for _, content := range saved(newer) {
		dir := marked(t, content)
		refused(t, dir, "has data format "+newer, "up to "+current)
		if got := onlyMark(t, dir); got != content {
			t.Errorf("the mark %q became %q", content, got)
		}
	}
}

func TestADamagedMarkIsRefused(t *testing.T) {
	for _, content := range []string{"", "\n", "0", "-1", "+9", "ten", "9\n11\n", "10.0", "\x00\x00\x00", "\x7fELF", strings.Repeat("9", 30), "9" + strings.Repeat(" ", maxMarkBytes)} {
		dir := marked(t, content)
		refused(t, dir, "is damaged")
		if got := onlyMark(t, dir); got != content {
			t.Errorf("the mark %q became %q", content, got)
		}
	}
	for _, create := range []func(string, uint32) error{syscall.Mkdir, syscall.Mkfifo} {
		dir := t.TempDir()
		check(t, create(filepath.Join(dir, Name), 0o755))
		refused(t, dir, "not a regular file")
	}
}

// Coordinators that share a store start at once, and none sees a mark that is half written.
func TestManyMarkAtOnce(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "store")
	var all sync.WaitGroup
	for range 16 {
		all.Go(func() {
			if err := Mark(dir); err != nil {
				t.Error(err)
			}
		})
	}
	all.Wait()
	if got := onlyMark(t, dir); got != current+"\n" {
		t.Errorf("the mark is %q", got)
	}
}

// A newer release writes its mark after this one has checked the directory.
func TestAMarkIsNeverLowered(t *testing.T) {
	dir := t.TempDir()
	d, err := os.Open(dir)
	check(t, err)
	check(t, syscall.Flock(int(d.Fd()), syscall.LOCK_EX))
	ended := make(chan error)
	go func() { ended <- mark(dir) }()
	check(t, write(t.TempDir())) // as long as a mark without the lock would take
	check(t, os.WriteFile(filepath.Join(dir, Name), []byte(newer), 0o644))
	check(t, d.Close())
	if err := <-ended; !errors.Is(err, ErrRefused) || onlyMark(t, dir) != newer {
		t.Errorf("got %v and the mark %q", err, onlyMark(t, dir))
	}
}

// What is read as a number is read as the same number when it is written plainly.
func FuzzParse(f *testing.F) {
	for _, content := range saved(current) {
		f.Add([]byte(content))
	}
	f.Fuzz(func(t *testing.T, raw []byte) {
		n, err := parse(raw)
		if err != nil {
			return
		}
		if again, err := parse([]byte(strconv.FormatUint(n, 10))); err != nil || again != n || n == 0 {
			t.Errorf("%q is read as %d, and that as %d (%v)", raw, n, again, err)
		}
	})
}

// The message told the admin to write a new mark.
func TestALackOfDescriptorsIsNoDamagedMark(t *testing.T) {
	dir := t.TempDir()
	check(t, os.WriteFile(filepath.Join(dir, Name), []byte(current), 0o644))
	faults.WithoutDescriptors(t, func() {
		if err := Check(dir); !errors.Is(err, syscall.EMFILE) || strings.Contains(err.Error(), "damaged") {
			t.Error(err)
		}
	})
}
