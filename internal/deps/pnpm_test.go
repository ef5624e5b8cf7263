//go:build linux

package deps

import (
	"crypto/sha512"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"

	"gavel/internal/deps/fetch"
	"gavel/internal/testkit/packageregistry"
)

// pnpm since 10.34.2 refuses a file: URL under a key NAME@VERSION, so the build gets a registry in files.
func TestMirrorOfPnpm(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.Contains(r.URL.Path, "@a") != strings.HasPrefix(r.URL.Path, "/scoped/") {
			http.NotFound(w, r)
		}
		fmt.Fprint(w, "the package")
	}))
	defer server.Close()
	t.Setenv("npm_config_registry", server.URL)
	t.Setenv("npm_config_userconfig", os.DevNull)
	sum := packageregistry.NPMIntegrity([]byte("the package"))
	const mirror = "file:///build/deps/npm/pnpm/"
	fill := strings.NewReplacer("WEB", server.URL, "SRI", sum, "MIRROR", mirror, "HASHED", "npm/pnpm/"+fmt.Sprintf("%x", sha512.Sum512([]byte("the package")))[:40]+".tgz").Replace
	lock := func(key, rest string) string {
		return "lockfileVersion: '9.0'\npackages:\n  '" + key + "':\n    resolution: {integrity: SRI" + rest + "\nsnapshots:\n  '" + key + "': {}\n"
	}
	type texts = map[string]string
	for name, c := range map[string]struct {
		project, gets texts
		place         string
		release       *fetch.Release
	}{
		"plain":    {project: texts{"pnpm-lock.yaml": lock("pad@1.0.0+b", "}")}, place: "npm/pnpm/pad/-/pad-1.0.0.tgz"},
		"recipe 2": {project: texts{"pnpm-lock.yaml": lock("pad@1.0.0", "}")}, place: "npm/pnpm/pad/-/pad-1.0.0.tgz", release: &fetch.Release{ByContent: true}},
		"recipe 1": {
			project: texts{"pnpm-lock.yaml": lock("pad@1.0.0", "}")}, place: "HASHED", release: &fetch.Release{},
			gets: texts{"pnpm-lock.yaml": "lockfileVersion: '9.0'\npackages:\n  'pad@1.0.0':\n    resolution: {'integrity': 'SRI', 'tarball': 'file:/build/deps/HASHED'}\nsnapshots:\n  'pad@1.0.0': {}\n"},
		},
		"a registry's own URL": {
			project: texts{"pnpm-lock.yaml": lock("pad@1.0.0", ", tarball: 'WEB/7/pad'}")}, place: "npm/pnpm/pad/-/pad-1.0.0.tgz",
			gets: texts{"pnpm-lock.yaml": "lockfileVersion: '9.0'\npackages:\n  'pad@1.0.0':\n    resolution: {'integrity': 'SRI'}\nsnapshots:\n  'pad@1.0.0': {}\n"},
		},
		"a URL as key": {
			project: texts{"pnpm-lock.yaml": lock("pad@WEB/pad", ", tarball: 'WEB/pad'}\n    version: 1.0.0")}, place: "HASHED",
			gets: texts{"pnpm-lock.yaml": "lockfileVersion: '9.0'\npackages:\n  'pad@WEB/pad':\n    resolution: {'integrity': 'SRI', 'tarball': 'file:/build/deps/HASHED'}\n    version: 1.0.0\nsnapshots:\n  'pad@WEB/pad': {}\n"},
		},
		"a scope": {
			project: texts{"pnpm-lock.yaml": lock("@a/pad@1.0.0", "}"), ".npmrc": "@a:registry=WEB/scoped/\n@b:registry=https://b.example/secret/\n//host/:_authToken=secret\n_auth=secret\nnode-linker=hoisted\n"},
			place:   "npm/pnpm/@a/pad/-/pad-1.0.0.tgz", gets: texts{".npmrc": "@a:registry=MIRROR\nnode-linker=hoisted\nregistry=MIRROR\n"},
		},
		"a workspace's registries": {
			project: texts{"pnpm-lock.yaml": lock("@a/pad@1.0.0", "}"), "pnpm-workspace.yaml": "registries:\n  '@a': WEB/scoped/\npackages: [a]\n"},
			place:   "npm/pnpm/@a/pad/-/pad-1.0.0.tgz", gets: texts{"pnpm-workspace.yaml": "packages: [a]\n"},
		},
		"beside npm": {
			project: texts{"pnpm-lock.yaml": lock("pad@1.0.0", "}"), "web/package-lock.json": `{"lockfileVersion": 3, "packages": {}}`, "web/.npmrc": "registry=WEB"},
			place:   "npm/pnpm/pad/-/pad-1.0.0.tgz", gets: texts{".npmrc": "registry=MIRROR\n", "web/.npmrc": "registry=https://registry.npmjs.org/\n"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			var locks []string
			for file, text := range c.project {
				c.project[file] = fill(text)
				if strings.Contains(file, "-lock.") {
					locks = append(locks, file)
				}
			}
			web := fetch.New(t.TempDir())
			web.Release = c.release
			s, err := Bring(t.Context(), web, directory(t, c.project), locks, "", Observer{})
			if err != nil {
				t.Fatal(err)
			}
			laid := laidOut(t, s)
			if laid[fill(c.place)] != "the package" {
				t.Errorf("the package is not at %s: %q", c.place, laid)
			}
			for _, file := range []string{"pnpm-lock.yaml", "pnpm-workspace.yaml", ".npmrc", "web/.npmrc"} {
				if got, want := laid["project/"+file], fill(c.gets[file]); got != want {
					t.Errorf("the build's %s is %q, want %q", file, got, want)
				}
			}
			if mirrored := c.place != "HASHED"; (s.env["pnpm_config_registry"] == mirror) != mirrored || (s.env["npm_config_registry"] == mirror) != (mirrored && len(locks) == 1) {
				t.Errorf("the variables are %q", s.Env)
			}
		})
	}
}
