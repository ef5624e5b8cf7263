package jobfile

import (
	"strings"
	"testing"

	"gavel/internal/ociimage"
)

func TestAFlatFolderHasNamesThatAReleasePageKeeps(t *testing.T) {
	j := &Job{Name: "build/linux", Dir: "app"}
	for _, c := range []struct{ names, output, want string }{
		{"", "dist/tool", "tool"},
		{"", "dist/My App (1).exe", "My-App-1-.exe"},
		{"", ".profile", "_profile"},
		{"", "-rf", "_rf"},
		{"", "name.", "name"},
		{"{path}", "dist/tool", "app-dist-tool"},
		{"{stem}-{tag}-{job}{ext}", "dist/tool.tar.gz", "tool-sub-v1.2-build-linux.tar.gz"},
		{"{stem}_{job}{ext}", "tool-1.2", "tool-1.2_build-linux"},
		{"{name}", "{tag}", "_tag-"},
		{"{ext}", "tool", "_"},
	} {
		if got := (&Release{Flat: true, Names: c.names}).Place("sub/v1.2", j, c.output); got != c.want {
			t.Errorf("%q with %q is %q, want %q", c.output, c.names, got, c.want)
		}
	}
	if got := new(Release).Place("v1", j, "dist/My App"); got != "app/dist/My App" {
		t.Errorf("the released layout has %q", got)
	}
}

func TestAWrongPatternOfNamesIsRefused(t *testing.T) {
	id := strings.Repeat("1", 64)
	for lines, want := range map[string]string{
		`names = "{name}"`:                  "add flat = true",
		"flat = true\nnames = '{nme}'":      "did you mean {name}",
		"flat = true\nnames = 'app'":        "not a pattern",
		"flat = true\nnames = 'dir/{name}'": "not a pattern",
		"flat = 'yes'":                      "neither true nor false",
		"recipe = 0":                        "not a version",
	} {
		_, _, err := ReadRelease([]byte("[jobs.a]\ncommand = 'x'\noutputs = 'o'\n[release]\njobs = 'a'\nfarm = '"+id+"'\naccount = '"+id+"'\n"+lines), ociimage.Source)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", lines, err, want)
		}
	}
}
