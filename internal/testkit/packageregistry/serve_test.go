package packageregistry

import (
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"gavel/internal/base/httpretry"
	"gavel/internal/testkit/httpfakes"
)

func TestAFileComesFromAnUnfriendlyRegistry(t *testing.T) {
	r, err := NewNPM(NPMPackage{Name: "core", Version: "1.0.0"})
	if err != nil {
		t.Fatal(err)
	}
	const file = "/core/-/core-1.0.0.tgz"
	friendly, files := httptest.NewServer(r), httptest.NewServer(&httpfakes.Unfriendly{Next: r, CutAfter: 40})
	defer friendly.Close()
	defer files.Close()
	front := httptest.NewServer(&httpfakes.Unfriendly{Refuse: 2, RedirectTo: files.URL})
	defer front.Close()
	client := http.Client{Transport: &httpretry.Transport{Base: front.Client().Transport, Policy: httpretry.Policy{First: time.Microsecond}}}
	answer, err := client.Get(front.URL + file)
	if err != nil {
		t.Fatal(err)
	}
	defer answer.Body.Close()
	if got, err := io.ReadAll(answer.Body); err != nil || string(got) != string(get(t, friendly.URL+file)) {
		t.Errorf("%d bytes: %v", len(got), err)
	}
}
