package npm

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"testing"

	"gavel/internal/deps/fetch"
)

// npm 10.8 wrote this entry of an index, in the file that is named here.
const (
	writtenAt = "_cacache/index-v5/72/e6/0ac8be823f9e53ec9de88d05c4bafee4b60d47a5dece114a75b909fb9702"
	written   = "\n" + `b2ba4b889efdb2bed2084350626bea6653dc45d3	{"key":"make-fetch-happen:request-cache:http://127.0.0.1:4873/left/-/left-2.0.0.tgz","integrity":"sha512-Z45w6xzEpAIfeP23mpLLOUVo/6WTjg54vrZcNRjkyCCqOWrbO8wyOLJ4jmjZ9DiNqU4Vw4F8k4VyWvS3f62H5g==","time":1797748636476,"size":195,"metadata":{"time":1797748636464,"url":"http://127.0.0.1:4873/left/-/left-2.0.0.tgz","reqHeaders":{},"resHeaders":{"content-type":"application/octet-stream","date":"Sun, 20 Dec 2026 06:37:16 GMT"},"options":{"compress":true}}}`
)

func TestIndexIsThatOfNPM(t *testing.T) {
	_, line, _ := strings.Cut(written, "\t")
	var want, got indexEntry
	if err := json.Unmarshal([]byte(line), &want); err != nil {
		t.Fatal(err)
	}
	sum, err := parseIntegrity(want.Integrity)
	if err != nil {
		t.Fatal(err)
	}
	c := cacheFiles{}
	c.addIndexEntry(want.Metadata.URL, sum, want.Size, "application/octet-stream", map[string]string{})
	if names := slices.Collect(maps.Keys(c)); !slices.Equal(names, []string{writtenAt}) {
		t.Fatalf("the entry is in %s, want %s", names, writtenAt)
	}
	check, line, _ := strings.Cut(string(c[writtenAt]), "\t")
	if len(check) != len("\n")+40 {
		t.Errorf("the line begins with %q", check)
	}
	if err := json.Unmarshal([]byte(line), &got); err != nil {
		t.Fatal(err)
	}
	got.Time, got.Metadata.Time = want.Time, want.Metadata.Time
	delete(want.Metadata.ResponseHeaders, "date")
	if a, b := must(json.Marshal(got)), must(json.Marshal(want)); string(a) != string(b) {
		t.Errorf("the entry is\n%s\nwant\n%s", a, b)
	}
}

func must(raw []byte, err error) []byte {
	if err != nil {
		panic(err)
	}
	return raw
}

func TestIntegrity(t *testing.T) {
	strong := fetch.Sum{Kind: fetch.SHA512, Hex: strings.Repeat("00", 64)}.String()
	weak := fetch.Sum{Kind: fetch.SHA1, Hex: strings.Repeat("00", 20)}.String()
	for text, want := range map[string]string{
		strong: strong, weak: weak, weak + " " + strong: strong, strong + "?option": strong, "md5-abc " + weak: weak,
		"": "empty", "md5-abc": "want sha512", "sha512-AAAA": "3 bytes, want 64", "sha512-ä": "base64",
		"sha1-AAAAAAAAAAAAAAAAAAAAAAAAAAB=": "changed by hand",
	} {
		sum, err := parseIntegrity(text)
		if err != nil && !strings.Contains(err.Error(), want) || err == nil && sum.String() != want {
			t.Errorf("%q is read as %s, %v; want %s", text, sum, err, want)
		}
	}
}
