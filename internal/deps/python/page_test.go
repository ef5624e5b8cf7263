package python

import (
	"fmt"
	"strings"
	"testing"
)

const sum = "cfdb2b588b9fc25ede96d8db56ed50848b0b649dca3dd1df0b11f683bb9e0b5f"

// pages are the forms in which indexes answer, with what they say: name, address, number of
// hashes, versions of Python, and why a file was taken back.
var pages = map[string][2]string{
	"PEP 503, by PyPI": {`<!DOCTYPE html>
<html><head><meta name="pypi:repository-version" content="1.1"><title>Links for idna</title></head><body><h1>Links for idna</h1>
<a href="https://files.example/packages/ab/idna-3.6-py3-none-any.whl#sha256=` + sum + `" data-requires-python="&gt;=3.5" data-dist-info-metadata="sha256=00" >idna-3.6-py3-none-any.whl</a><br />
<a href="https://files.example/packages/cd/idna-3.5.tar.gz#sha256=` + sum + `" data-yanked="it &amp; broken">idna-3.5.tar.gz</a><br />
</body></html><!--SERIAL 1-->`, `idna-3.6-py3-none-any.whl https://files.example/packages/ab/idna-3.6-py3-none-any.whl 1 ">=3.5" no
idna-3.5.tar.gz https://files.example/packages/cd/idna-3.5.tar.gz 1 "" "it & broken"
`},
	"relative links, by Nexus and Artifactory": {
		`<a href="../../packages/idna/3.6/idna-3.6.tar.gz#sha256=` + sum + `" rel="internal">idna</a><A HREF='idna-3.5.zip#md5=00'>x</a>`,
		`idna-3.6.tar.gz https://h/repository/packages/idna/3.6/idna-3.6.tar.gz 1 "" no
idna-3.5.zip https://h/repository/simple/idna/idna-3.5.zip 0 "" no
`},
	"with a base, and an escaped name": {
		`<base href="https://cdn/whl/"><base href="https://no/"><a href="torch-2.1%2Bcpu-cp311-cp311-linux_x86_64.whl">t</a><a name="x">y</a><a href="/">home</a><a href="http://[">bad</a>`,
		"torch-2.1+cpu-cp311-cp311-linux_x86_64.whl https://cdn/whl/torch-2.1%2Bcpu-cp311-cp311-linux_x86_64.whl 0 \"\" no\n"},
	"PEP 691": {`{"meta":{"_last-serial":1,"api-version":"1.3"},"name":"idna","versions":["3.6"],"files":[
{"filename":"idna-3.6.tar.gz","url":"https://files.example/idna-3.6.tar.gz","hashes":{"sha256":"` + sum + `","blake2b":"00"},"requires-python":">=3.5","size":1,"yanked":false},
{"filename":"idna-3.5.tar.gz","url":"../../f/idna-3.5.tar.gz","hashes":{},"requires-python":null,"yanked":"broken"},
{"filename":"idna-3.4.tar.gz","url":"idna-3.4.tar.gz","hashes":{},"yanked":true}]}`,
		`idna-3.6.tar.gz https://files.example/idna-3.6.tar.gz 1 ">=3.5" no
idna-3.5.tar.gz https://h/repository/f/idna-3.5.tar.gz 0 "" "broken"
idna-3.4.tar.gz https://h/repository/simple/idna/idna-3.4.tar.gz 0 "" ""
`},
	"a page to log in": {"<html><form action='/login'>", ""},
}

func TestPages(t *testing.T) {
	for name, c := range pages {
		links, err := parsePage([]byte(c[0]), "https://h/repository/simple/idna/")
		if err != nil {
			t.Errorf("%s: %v", name, err)
		}
		var got strings.Builder
		for _, l := range links {
			yanked := "no"
			if l.yanked != nil {
				yanked = fmt.Sprintf("%q", *l.yanked)
			}
			fmt.Fprintf(&got, "%s %s %d %q %s\n", l.name, l.url, len(l.sums), l.requires, yanked)
		}
		if got.String() != c[1] {
			t.Errorf("%s: got\n%swant\n%s", name, &got, c[1])
		}
	}
	for text, says := range map[string]string{`{"files": 1}`: "not a list of files", `{"meta":{"api-version":"2.0"}}`: "simple API version 2.0"} {
		if _, err := parsePage([]byte(text), "https://h/"); err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("%s: %v", text, err)
		}
	}
}

func FuzzPage(f *testing.F) {
	for _, c := range pages {
		f.Add([]byte(c[0]))
	}
	f.Fuzz(func(t *testing.T, content []byte) {
		links, _ := parsePage(content, "https://h/simple/idna/")
		for _, l := range links {
			if !isArchive(l.url) && !isArchive(l.name) || strings.Contains(l.name, "/") || strings.Contains(l.url, "#") {
				t.Errorf("%q: link %+v", content, l)
			}
		}
	})
}
