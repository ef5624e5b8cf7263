package reapi

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"gavel/internal/store/kv"
	"gavel/internal/testkit/farmtest"
)

// Both tests fail, and have markup in their names and in what they print. The second one runs on Bazel's machine.
const markupRules = `
sh_test(name = "<b>remote", srcs = ["fail.sh"])
sh_test(name = "<b>local", srcs = ["fail.sh"], tags = ["no-remote", "no-sandbox"])
print("<img src=x>")
`

// Bazel has secrets in its environment, its options and its headers, and is told to print them all.
func TestNoSecretIsStoredAndMarkupStaysText(t *testing.T) {
	const hidden = "hidden-value"
	f, w := farmtest.New(t, "--private", "--workers", "3", "--coordinators", "3"), newWorkspace(t, 1)
	dir, address := filepath.Join(w.dir, "markup"), "grpc://"+f.File().Endpoints[0]
	rc := "test --client_env=A=" + hidden + " --action_env=B=" + hidden + " --action_env=C --test_env=D=" + hidden + " --remote_header=x-key=" + hidden + "\n"
	if err := errors.Join(os.Mkdir(dir, 0o755), os.WriteFile(filepath.Join(dir, "BUILD"), []byte(markupRules), 0o644),
		os.WriteFile(filepath.Join(dir, "fail.sh"), []byte("#!/bin/sh\necho '<img src=y>'\nexit 1\n"), 0o755), os.WriteFile(filepath.Join(w.dir, ".bazelrc"), []byte(rc), 0o644)); err != nil {
		t.Fatal(err)
	}
	web := logInWith(t, f)
	c := w.command("test", "--announce_rc", "--subcommands", "--verbose_failures", "--test_output=errors", "--color=yes", "--curses=yes",
		"--remote_executor="+address, "--bes_backend="+address, "--bes_results_url="+web.address+"/bazel/", "//markup:all")
	c.Env = append(os.Environ(), "C="+hidden, "E="+hidden)
	out, _ := c.CombinedOutput() // the tests fail
	if !bytes.Contains(out, []byte("C="+hidden)) || !bytes.Contains(out, []byte("x-key="+hidden)) {
		t.Fatalf("Bazel did not print the secrets:\n%s", out)
	}
	link := web.linkIn(string(out))
	web.at(link, "Test //markup:&lt;b&gt;remote failed .*&lt;img src=y&gt; .*Test //markup:&lt;b&gt;local failed")
	web.at(link+"/console", "&lt;img src=x&gt;")
	for _, path := range []string{link, link + "/console"} {
		answer := must(web.client.Get(web.address + path))(t)
		page := string(must(io.ReadAll(answer.Body))(t))
		answer.Body.Close()
		_, page, _ = strings.Cut(page, "<main")
		for _, bad := range []string{hidden, "<img", "<b>remote", "<b>local", "badge good"} {
			if strings.Contains(page, bad) {
				t.Errorf("%s has %q:\n%s", path, bad, page)
			}
		}
	}

	f.Stop()
	f.InEngines(func(store string, db *kv.DB) error {
		runs := 0
		err := db.Scan(t.Context(), kv.Invocations, nil, func(_, row []byte) error {
			if bytes.Contains(row, []byte("test //markup:all")) {
				runs++
			}
			if bytes.Contains(row, []byte(hidden)) {
				t.Errorf("%s has a secret in the row %q", store, row)
			}
			return nil
		})
		if runs == 0 {
			t.Errorf("%s has no readable row of the run, so the search for secrets shows nothing", store)
		}
		return err
	})
}
