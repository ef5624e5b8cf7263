package page

import (
	"bytes"
	"compress/gzip"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"
	"testing/fstest"
)

func TestThePageIsServedAsItIsWritten(t *testing.T) {
	from := fstest.MapFS{}
	asMarkup := regexp.MustCompile(`(inner|outer|Adjacent)HTML|document\.write`)
	for _, name := range []string{"parts/page.html", "parts/page.css", "parts/picture.js", "parts/page.js", "parts/worker.js"} {
		raw, err := parts.ReadFile(name)
		if err != nil || asMarkup.Match(raw) {
			t.Fatalf("%s is missing, or sets text as markup: %v", name, err)
		}
		from[name] = &fstest.MapFile{Data: raw}
	}
	get := func(header, value string) *httptest.ResponseRecorder {
		answer, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/check", nil)
		r.Header.Set(header, value)
		handler(from).ServeHTTP(answer, r)
		return answer
	}
	_, err := assemble(from)
	if got := get("Accept", "*/*"); !errors.Is(err, ErrNoChecker) || got.Code != http.StatusNotImplemented || !strings.Contains(got.Body.String(), "make build") {
		t.Errorf("without a checker: %v, %d %s", err, got.Code, got.Body)
	}

	from["parts/made/wasm_exec.js"], from["parts/made/checker.wasm.gz"] = &fstest.MapFile{}, &fstest.MapFile{Data: []byte("code")}
	want, err := assemble(from)
	if err != nil || bytes.Contains(want, []byte("{{")) {
		t.Fatalf("the page is not complete: %v", err)
	}
	for _, accepted := range []string{"", "br", "br, gzip;q=0"} {
		if !bytes.Equal(get("Accept-Encoding", accepted).Body.Bytes(), want) {
			t.Errorf("a reader that takes %q gets other bytes", accepted)
		}
	}
	packed := get("Accept-Encoding", "deflate, gzip")
	z, err := gzip.NewReader(packed.Body)
	if err != nil {
		t.Fatal(err)
	}
	if got, err := io.ReadAll(z); err != nil || !bytes.Equal(got, want) {
		t.Errorf("the compressed page differs: %v", err)
	}
	if got := get("If-None-Match", packed.Header().Get("ETag")); got.Code != http.StatusNotModified {
		t.Errorf("a reader that has the page gets %d", got.Code)
	}
}
