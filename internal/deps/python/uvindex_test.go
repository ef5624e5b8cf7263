package python

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path"
	"strings"
	"testing"

	"gavel/internal/deps/fetch"
	"gavel/internal/testkit/files"
)

// One host has two indexes, each with its own token, as GitLab's projects do.
func TestCredentialsOfNamedIndexes(t *testing.T) {
	hash := fmt.Sprintf("%x", sha256.Sum256([]byte("wheel")))
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		user, password, _ := r.BasicAuth()
		switch project := strings.Split(r.URL.Path, "/")[2]; {
		case user+":"+password != map[string]string{"1": "ada:p@ss/1", "2": ":token"}[project]:
			w.WriteHeader(http.StatusUnauthorized)
		case strings.HasSuffix(r.URL.Path, "/"):
			fmt.Fprintf(w, `<a href="/projects/%s/files/%s-1-py3-none-any.whl#sha256=%s">`, project, path.Base(r.URL.Path), hash)
		default:
			fmt.Fprint(w, "wheel")
		}
	}))
	defer server.Close()
	fill := strings.NewReplacer("WEB", server.URL+"/projects", "HASH", hash).Replace
	var uv, poetry, indexes string
	for i, name := range []string{"my-corp.eu", "two"} {
		one := strings.NewReplacer("NR", fmt.Sprint(i+1), "NAME", name).Replace
		uv += one("[[package]]\nname = 'pNR'\nversion = '1'\nsource = { registry = 'WEB/NR/simple' }\nwheels = [{ url = 'WEB/NR/files/pNR-1-py3-none-any.whl', hash = 'sha256:HASH' }]\n")
		poetry += one("[[package]]\nname = 'pNR'\nversion = '1'\nfiles = [{file = 'pNR-1-py3-none-any.whl', hash = 'sha256:HASH'}]\nsource = {type = 'legacy', url = 'WEB/NR/simple', reference = 'NAME'}\n")
		indexes += one("[[index]]\nname = 'NAME'\nurl = 'WEB/NR/simple'\n")
	}
	inProject := strings.ReplaceAll(indexes, "[[", "[[tool.uv.")
	for name, c := range map[string]struct {
		lock, file, text, variable string
		foreign                    bool
		says                       string
	}{
		"pyproject.toml":          {lock: uvLock, file: "pyproject.toml", text: inProject},
		"a member":                {lock: uvLock, file: "member/pyproject.toml", text: inProject},
		"uv.toml":                 {lock: uvLock, file: "uv.toml", text: indexes},
		"the user's uv.toml":      {lock: uvLock, file: "config/uv/uv.toml", text: indexes, foreign: true},
		"UV_INDEX":                {lock: uvLock, variable: "my-corp.eu=WEB/1/simple two=WEB/2/simple"},
		"another port":            {lock: uvLock, variable: "my-corp.eu=http://127.0.0.1:1/projects/1/simple two=http://127.0.0.1:1/projects/2/simple", says: "401"},
		"a foreign name":          {lock: uvLock, file: "pyproject.toml", text: inProject, foreign: true, says: "401"},
		"Poetry":                  {lock: poetryLock},
		"Poetry's foreign source": {lock: poetryLock, foreign: true, says: "reads a variable"},
	} {
		t.Run(name, func(t *testing.T) {
			ownSettings(t)
			dir := t.TempDir()
			files.Write(t, dir, map[string]string{
				uvLock:     fill("version = 1\n[[package]]\nname = 'member'\nsource = { editable = 'member' }\n" + uv),
				poetryLock: fill(poetry + "[metadata]\nlock-version = '2.0'\n"), cmp.Or(c.file, "none"): fill(c.text),
			})
			t.Setenv("XDG_CONFIG_HOME", dir+"/config")
			t.Setenv("UV_INDEX", fill(c.variable))
			prefix := map[string]string{uvLock: "UV_INDEX_", poetryLock: "POETRY_HTTP_BASIC_"}[c.lock]
			t.Setenv(prefix+"MY_CORP_EU_USERNAME", "ada")
			t.Setenv(prefix+"MY_CORP_EU_PASSWORD", "p@ss/1")
			t.Setenv(prefix+"TWO_PASSWORD", "token")
			web := client(t)
			web.Release = &fetch.Release{ByContent: true, Foreign: c.foreign}
			w, err := Read(t.Context(), web, dir, []string{c.lock}, at)
			var got []fetch.Got
			if err == nil {
				got, err = web.Fetch(t.Context(), w.Files, nil)
			}
			if c.says == "" && (err != nil || len(got) != 2) || !strings.Contains(fmt.Sprint(err), c.says) {
				t.Errorf("%d files, %v, want %q", len(got), err, c.says)
			}
		})
	}
}
