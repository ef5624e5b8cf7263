package jobrun

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"gavel/internal/testkit/files"
)

var farm, otherFarm = [32]byte{1}, [32]byte{2}

func repository(t *testing.T) string {
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	dir := t.TempDir()
	files.Write(t, dir, map[string]string{"sub/file": ""})
	files.GitIn(t, dir, "init")
	return dir
}

// noted returns a locked note of a job's build.
func noted(t *testing.T, n *Notes, job string, build byte) *Note {
	t.Helper()
	note, err := n.New(job)
	if err == nil {
		err = note.Write([32]byte{7}, [32]byte{build})
	}
	if err != nil {
		t.Fatal(err)
	}
	return note
}

// buildsOf leaves the notes, and returns the first byte of each build's id.
func buildsOf(notes []*Note) (builds string) {
	for _, note := range notes {
		builds += string(note.Build[:1])
		note.Leave()
	}
	return builds
}

func TestOnlyTheNotesOfEndedRunsAreTaken(t *testing.T) {
	for _, dir := range []string{repository(t), t.TempDir()} {
		n := OpenNotes(t.Context(), dir, farm)
		living := noted(t, n, "test", 'l')
		noted(t, n, "test", 's').Leave()
		noted(t, n, "test", 'r').Remove()
		taken := OpenNotes(t.Context(), dir+"/.", farm).Take("test")
		if second := n.TakeAll(); len(second) != 0 {
			t.Errorf("a second run got the notes %q", buildsOf(second))
		}
		if got := buildsOf(taken); got != "s" {
			t.Errorf("the next run got the notes %q", got)
		}
		living.Leave()
		if got := buildsOf(n.TakeAll()); len(got) != 2 {
			t.Errorf("after all runs have ended, the notes are %q", got)
		}
	}
}

func TestANoteBelongsToOneJobOfOneProjectOnOneFarm(t *testing.T) {
	dir := repository(t)
	noted(t, OpenNotes(t.Context(), dir, farm), "test", 'a').Leave()
	for name, got := range map[string][]*Note{
		"job":      OpenNotes(t.Context(), dir, farm).Take("lint"),
		"project":  OpenNotes(t.Context(), filepath.Join(dir, "sub"), farm).Take("test"),
		"checkout": OpenNotes(t.Context(), repository(t), farm).TakeAll(),
		"farm":     OpenNotes(t.Context(), dir, otherFarm).TakeAll(),
	} {
		if len(got) > 0 {
			t.Errorf("another %s got the note", name)
		}
	}
	t.Setenv("XDG_CACHE_HOME", t.TempDir()) // as in a new container with the same checkout
	if got := buildsOf(OpenNotes(t.Context(), filepath.Join(dir, "sub"), farm).TakeAll()); got != "a" {
		t.Errorf("the checkout has the notes %q", got)
	}
}

func TestTheLastWholeLineCountsAndOldNotesGo(t *testing.T) {
	n := OpenNotes(t.Context(), repository(t), farm)
	note := noted(t, n, "test", 'a')
	for range 100 {
		if err := note.Write([32]byte{7}, [32]byte{'b'}); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := note.file.WriteString(`{"digest":"07`); err != nil {
		t.Fatal(err)
	}
	note.Leave()
	if got := buildsOf(n.Take("test")); got != "b" {
		t.Errorf("the note names %q", got)
	}
	long := time.Now().Add(-keptFor - time.Hour)
	if err := os.Chtimes(note.file.Name(), long, long); err != nil {
		t.Fatal(err)
	}
	n.Take("another job")
	if _, err := os.Stat(note.file.Name()); err == nil {
		t.Error("the old note stays")
	}
}

func FuzzNote(f *testing.F) {
	f.Add([]byte(`{"digest":"07","build":"61"}` + "\nnull\n"))
	f.Fuzz(func(t *testing.T, text []byte) {
		var note Note
		if !note.parse(text) && note != (Note{}) {
			t.Errorf("a damaged note gave %+v", note)
		}
	})
}
