package jobrun

import (
	"os"
	"path/filepath"
	"testing"
	"time"
)

func TestTheLastBuildIsReadWhileItsRunLivesAndLongAfter(t *testing.T) {
	for _, dir := range []string{repository(t), t.TempDir()} {
		notes, builds := OpenNotes(t.Context(), dir, farm), OpenLast(t.Context(), dir, farm)
		living := noted(t, notes, "test", 'b')
		for _, build := range []byte("ab") {
			if err := builds.Write("test", Last{Build: [32]byte{build}, Run: "run"}); err != nil {
				t.Fatal(err)
			}
		}
		want := func(when string) {
			if last, found := OpenLast(t.Context(), dir, farm).Read("test"); !found || last.Build[0] != 'b' || last.Run != "run" {
				t.Errorf("%s, the last build is %+v", when, last)
			}
		}
		want("during the run")
		living.Remove()
		long := time.Now().Add(-keptFor - time.Hour)
		if err := os.Chtimes(builds.paths("test")[0], long, long); err != nil {
			t.Fatal(err)
		}
		if left := notes.TakeAll(); len(left) > 0 {
			t.Errorf("the last build counts as one of a stopped run: %q", buildsOf(left))
		}
		want("after old notes were removed")
	}
}

func TestALastBuildBelongsToOneJobOfOneProjectOnOneFarm(t *testing.T) {
	dir := repository(t)
	if err := OpenLast(t.Context(), dir, farm).Write("test", Last{}); err != nil {
		t.Fatal(err)
	}
	for name, other := range map[string]*LastBuilds{
		"project":  OpenLast(t.Context(), filepath.Join(dir, "sub"), farm),
		"checkout": OpenLast(t.Context(), repository(t), farm),
		"farm":     OpenLast(t.Context(), dir, otherFarm),
	} {
		if _, found := other.Read("test"); found {
			t.Errorf("another %s has the build", name)
		}
	}
	if _, found := OpenLast(t.Context(), dir, farm).Read("lint"); found {
		t.Error("another job has the build")
	}
}

func FuzzLast(f *testing.F) {
	f.Add([]byte(`{"build":"61","run":"r"}`))
	f.Fuzz(func(t *testing.T, content []byte) {
		if last, err := parseLast(content); err != nil && last != (Last{}) {
			t.Errorf("a damaged file gave %+v", last)
		}
	})
}
