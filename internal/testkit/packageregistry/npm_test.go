package packageregistry

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
)

// A package manager follows the answer about a package to its file, and checks the hash.
func TestNPM(t *testing.T) {
	r, err := NewNPM(NPMPackage{Name: "@acme/core", Version: "1.0.0"},
		NPMPackage{Name: "@acme/core", Version: "1.1.0", Files: map[string]string{"package.json": `{"scripts": {"install": "true"}}`, "run.sh": "#!/bin/sh\n"}})
	if err != nil {
		t.Fatal(err)
	}
	s := httptest.NewServer(r)
	defer s.Close()
	var about struct {
		Tags     map[string]string `json:"dist-tags"`
		Versions map[string]struct {
			HasInstallScript bool
			Dist             struct{ Tarball, Integrity string }
		}
	}
	if err := json.Unmarshal(get(t, s.URL+"/@acme%2fcore"), &about); err != nil {
		t.Fatal(err)
	}
	latest := about.Versions[about.Tags["latest"]]
	if about.Tags["latest"] != "1.1.0" || !latest.HasInstallScript || len(about.Versions) != 2 {
		t.Errorf("the registry says %+v", about)
	}
	if got := NPMIntegrity(get(t, latest.Dist.Tarball)); got != latest.Dist.Integrity {
		t.Errorf("the file has the hash %s, the registry says %s", got, latest.Dist.Integrity)
	}
}

func get(t *testing.T, url string) []byte {
	t.Helper()
	answer, err := http.Get(url)
	if err != nil {
		t.Fatal(err)
	}
	defer answer.Body.Close()
	content, err := io.ReadAll(answer.Body)
	if err != nil || answer.StatusCode != http.StatusOK {
		t.Fatal(url, answer.Status, err)
	}
	return content
}
