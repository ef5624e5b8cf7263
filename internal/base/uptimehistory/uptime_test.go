package uptimehistory

import (
	"bytes"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

const day = 24 * time.Hour

// machine has a wall clock that can be set.
type machine struct {
	*Clock
	path   string
	offset time.Duration
	logged bytes.Buffer
	stop   func() error
}

func (m *machine) now() time.Time { return time.Now().Add(m.offset).Round(0) }

// boot starts the node with a clock that is so far from the simulated time.
func (m *machine) boot(offset time.Duration) {
	if m.stop != nil {
		_ = m.stop()
	}
	m.offset = offset
	m.Clock = open(m.path, slog.New(slog.NewTextHandler(&m.logged, nil)), m.now)
	m.stop = func() error { m.Doubt(0); m.save(); return nil }
}

// run lets the node run.
func (m *machine) run(d time.Duration) { time.Sleep(d); m.Doubt(0) }

func (m *machine) deletes(written time.Time, period time.Duration) bool {
	return written.Before(m.now().Add(-m.Age(period)))
}

// A coordinator that booted with a clock that was a year ahead deleted all files and logs.
func TestOnlyRunningTimeDeletes(t *testing.T) {
	const period, year = 30 * day, 400 * day
	for name, c := range map[string]struct {
		jump, then time.Duration // the clock's offsets on the second day, and from the third on
		running    bool
		warnings   int
	}{
		"steady":               {0, 0, false, 0},
		"ahead at boot":        {year, 0, false, 2},
		"ahead while running":  {year, 0, true, 2},
		"behind at boot":       {-20 * year, 0, false, 2},
		"behind while running": {-20 * year, 0, true, 2},
		"off for two months":   {2 * period, 2 * period, false, 1},
		"off for a night":      {day / 2, day / 2, false, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			m := &machine{path: filepath.Join(t.TempDir(), File)}
			m.boot(0)
			written := []time.Time{m.now()}
			for _, offset := range []time.Duration{c.jump, c.then} {
				m.run(day)
				if c.running {
					m.offset = offset
				} else {
					m.boot(offset)
				}
				m.Doubt(0)
				written = append(written, m.now())
			}
			for ran := 2; ran < 40; ran++ {
				for i, at := range written {
					age, gone := time.Duration(ran-i)*day, m.deletes(at, period)
					if gone && age < period || !gone && ran > 33 && !at.After(m.now()) {
						t.Fatalf("%s: after %d days, the file of day %d is deleted: %v", name, ran, i, gone)
					}
				}
				m.run(day)
			}
			if n := strings.Count(m.logged.String(), "has jumped"); n != c.warnings || m.Doubt(period) != 0 || m.Age(0) != 0 {
				t.Errorf("%s: %d warnings, want %d; a doubt of %v stays", name, n, c.warnings, m.Doubt(period))
			}
		})
	}
}

func TestACrashLosesLittleRunningTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		path, quiet := filepath.Join(t.TempDir(), File), slog.New(slog.DiscardHandler)
		defer Open(path, quiet).Start()()
		time.Sleep(day + 9*time.Minute + time.Second)
		if doubt := Open(path, quiet).Doubt(day); doubt <= 0 || doubt > checksPerSave*checkEvery {
			t.Errorf("the doubt is %v", doubt)
		}
	})
}

func FuzzOpen(f *testing.F) {
	f.Add([]byte(`[{"From":1,"Until":2}]`))
	f.Add([]byte(`[{"From":9223372036854775807,"Until":-9223372036854775808},{"From":-9223372036854775808,"Until":5}]`))
	f.Fuzz(func(t *testing.T, raw []byte) {
		path := filepath.Join(t.TempDir(), File)
		if err := os.WriteFile(path, raw, 0o600); err != nil {
			t.Fatal(err)
		}
		if age := Open(path, slog.New(slog.DiscardHandler)).Age(day); age < day {
			t.Errorf("the period shrinks to %v", age)
		}
	})
}
