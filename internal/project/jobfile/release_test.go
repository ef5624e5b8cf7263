package jobfile

import (
	"strings"
	"testing"

	"gavel/internal/ociimage"
)

func TestTheReleaseTable(t *testing.T) {
	const jobs = "[jobs.build]\nmatrix = { os = ['a', 'b'] }\ncommand = 'make'\noutputs = ['{matrix.os}']\n[jobs.test]\ncommand = 'true'\n"
	id := strings.Repeat("ab", 32)
	farm, account := "farm = '"+id+"'\n", "account = '"+id+"'\n"
	const byJob = "repository = 'https://github.com/acme/app.git'\nworkflow = '.github/workflows/r.yml'\n"
	for table, want := range map[string]string{
		"jobs = 'build'\n" + farm + account:                               "",
		"jobs = ['build']\n" + farm + byJob:                               "",
		"jobs = ['biuld']\n" + farm + account:                             "did you mean build",
		"jobs = ['test']\n" + farm + account:                              "names no job with outputs",
		"jobs = 'build'\n" + account:                                      "names no farm",
		"jobs = 'build'\nfarm = 'abababab'\n" + account:                   "not a whole id",
		"jobs = 'build'\n" + farm:                                         "who releases",
		"jobs = 'build'\n" + farm + account + byJob:                       "who releases",
		"jobs = 'build'\n" + farm + "workflow = 'r.yml'":                  "who releases",
		"jobs = 'build'\n" + farm + "repository = 'acme/app'":             "not a repository's address",
		"jobs = 'build'\n" + farm + account + "vary-clock = 'yes'":        "neither true nor false",
		"jobs = 'build'\n" + farm + account + "acount = 1":                "did you mean account",
		"jobs = 'build'\n" + farm + account + "images = ['oci:/etc/one']": "not an image in a registry",
	} {
		_, r, err := ReadRelease([]byte(jobs+"[release]\n"+table), ociimage.Source)
		switch {
		case want != "" && (err == nil || !strings.Contains(err.Error(), want)):
			t.Errorf("%s: want %q, got %v", table, want, err)
		case want == "" && (err != nil || len(r.Jobs) != 2 || r.Farm[0] != 0xab || strings.HasSuffix(r.Repository, ".git")):
			t.Errorf("%s: got %+v, %v", table, r, err)
		}
	}
	written := &Release{Jobs: []*Job{{Name: "build"}}, Farm: [32]byte{1}, Account: [32]byte{2}, Images: []string{"docker://registry.example/tools:1"}, Flat: true, Names: "{path}", VaryClock: true}
	if _, r, err := ReadRelease([]byte(jobs+written.Text()), ociimage.Source); err != nil || r.Farm != written.Farm || r.Account != written.Account || r.Images[0] != written.Images[0] || r.Names != written.Names || !r.VaryClock {
		t.Errorf("read %+v, %v", r, err)
	}
}

func TestTheTableNamesTheLogAndTheRecoveries(t *testing.T) {
	const jobs = "[jobs.build]\ncommand = 'make'\noutputs = ['app']\n"
	table := func() *Release {
		return &Release{Jobs: []*Job{{Name: "build"}}, Farm: [32]byte{1}, Account: [32]byte{2}}
	}
	for log, written := range map[string]bool{
		"https://farm.example/log": true, "http://192.0.2.1:7380": true, "": false,
		"http://127.0.0.1:7380": false, "http://[::1]:7380": false, "http://0.0.0.0:7380": false, "http://LocalHost:7380": false, "http://:7380": false,
	} {
		r := table()
		r.Describe(log, [32]byte{3})
		if _, got, err := ReadRelease([]byte(jobs+r.Text()), ociimage.Source); err != nil || (got.Log == log && log != "") != written || len(got.Recoveries) != 1 || got.Recoveries[0] != [32]byte{3} {
			t.Errorf("%q: read %+v, %v", log, got, err)
		}
	}
	for line, want := range map[string]string{
		"log = 'farm.example'": "not the address", "log = 'file:///etc'": "not the address", "log = 'https://ann:secret@farm.example'": "not the address",
		"log = 'https://farm.example/?x'": "not the address", "recoveries = ['abcd']": "not a whole id",
	} {
		if _, _, err := ReadRelease([]byte(jobs+table().Text()+line), ociimage.Source); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: want %q, got %v", line, want, err)
		}
	}
}
