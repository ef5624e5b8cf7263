package reapi

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"gavel/api/client"
	"gavel/internal/project/detect"
	"gavel/internal/proof/lineage"
	"gavel/internal/protocol/lineageclient"
	"gavel/internal/release/recipe"
	"gavel/internal/release/verifying"
	"gavel/internal/testkit/farmtest"
	"gavel/internal/testkit/files"
	"gavel/internal/testkit/longtest"
	"gavel/internal/testkit/machineneeds"
	"gavel/raftfsm/build"
)

// A C++ library with one http_archive is released as gavel init sets it up. The test makes the image that init proposes,
// which takes minutes. GAVEL_TEST_BAZEL_IMAGE may name the source of one that was made before.
func TestAReleaseOfBazelNeedsNoTrustInCI(t *testing.T) {
	longtest.Long(t)
	machineneeds.Programs(t, "bazel")
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	f, dir, served := farmtest.New(t, "--coordinators", "1", "--workers", "3", "--private"), t.TempDir(), t.TempDir()
	server := httptest.NewServer(http.FileServer(http.Dir(served)))
	defer server.Close()
	// workspace returns a WORKSPACE whose archive has the greeting, and the archive's digest.
	workspace := func(greeting string) (text, sum string) {
		src := t.TempDir()
		files.Write(t, src, map[string]string{
			"WORKSPACE": "", "greeting.h": fmt.Sprintf("#define GREETING %q\n", greeting),
			"BUILD": `cc_library(name = "greeting", hdrs = ["greeting.h"], visibility = ["//visibility:public"])`,
		})
		archive := must(exec.Command("tar", "-C", src, "-cz", "WORKSPACE", "BUILD", "greeting.h").Output())(t)
		sum = fmt.Sprintf("%x", sha256.Sum256(archive))
		files.Write(t, served, map[string]string{greeting + "/greeting.tar.gz": string(archive)})
		return fmt.Sprintf("load('@bazel_tools//tools/build_defs/repo:http.bzl', 'http_archive')\nhttp_archive(name = 'greeting', url = '%s/%s/greeting.tar.gz', sha256 = %q)\n", server.URL, greeting, sum), sum
	}
	honest, honestSum := workspace("welcome")
	files.Write(t, dir, map[string]string{
		"WORKSPACE": honest, ".bazelrc": f.Cli(client.ExitDone, "bazelrc"), ".bazelversion": "4.2.3\n",
		"lib/BUILD":    `cc_library(name = "hello", srcs = ["hello.cc"], deps = ["@greeting"])` + "\n" + `cc_library(name = "other", srcs = ["hello.cc"], deps = ["@greeting"])`,
		"lib/hello.cc": "#include \"greeting.h\"\n#ifdef BACKDOOR\nint backdoor;\n#endif\nconst char *hello() { return GREETING; }\n",
	})
	name, source := must(detect.Look(dir))(t).Proposal(nil)
	f.Cli(client.ExitDone, "image", "add", name, cmp.Or(os.Getenv("GAVEL_TEST_BAZEL_IMAGE"), source))
	gavel := func(in string, env []string, want int, says string, args ...string) {
		t.Helper()
		c := farmtest.Play(t.Context(), args...)
		c.Dir, c.Env = in, append(c.Env, env...)
		said, _ := c.CombinedOutput()
		t.Logf("$ gavel %s\n%s", strings.Join(args, " "), said)
		if c.ProcessState.ExitCode() != want || !strings.Contains(string(said), says) {
			t.Fatalf("exit status %d, want %d and %q", c.ProcessState.ExitCode(), want, says)
		}
	}
	edit := func(file, old, new string) {
		files.Write(t, dir, map[string]string{file: strings.ReplaceAll(string(must(os.ReadFile(filepath.Join(dir, file)))(t)), old, new)})
	}
	git := func(commands ...string) {
		for _, command := range commands {
			files.GitIn(t, dir, strings.Fields(command)...)
		}
	}
	folder, clone, tools := filepath.Join(t.TempDir(), "v1"), t.TempDir(), t.TempDir()
	gavel(dir, nil, client.ExitDone, "fetches 1 download", "init", "--write", "--image", name, "--farm", f.Dir)
	edit("gavel.toml", `targets="//..."`, `targets="//lib:hello"`)
	git("init", "add .", "commit -m first", "tag v1", "clone . "+clone)
	gavel(dir, nil, client.ExitDone, "Released v1", "release", "--with-inputs", "-o", folder, "--farm", f.Dir)

	first := must(lineage.Decode(must(os.ReadFile(filepath.Join(folder, verifying.ProofName)))(t)))(t)
	withFlag := forge(t, f, dir, first, "-c opt", "-c opt --copt=-DBACKDOOR")
	changed, changedSum := workspace("goodbye")
	edit("WORKSPACE", honest, changed)
	edit("gavel.toml", "welcome", "goodbye")
	edit("gavel.toml", honestSum, changedSum)
	git("commit -a --amend --no-edit", "tag -f v1")
	withArchive := forge(t, f, dir, first, "", "")

	if err := os.Symlink(must(exec.LookPath("git"))(t), filepath.Join(tools, "git")); err != nil {
		t.Fatal(err)
	}
	stranger := []string{"PATH=" + tools, "HOME=" + t.TempDir(), "XDG_CACHE_HOME=" + t.TempDir()}
	gavel(clone, stranger, client.ExitFailed, "its command is", "verify", withFlag, "--release", "v1")
	gavel(clone, stranger, client.ExitFailed, changedSum[:12], "verify", withArchive, "--release", "v1")
	f.Stop()
	server.Close()
	stranger = append(stranger, "XDG_CACHE_HOME="+t.TempDir())
	library := filepath.Join(folder, "libhello.a")
	gavel(clone, stranger, client.ExitUnverified, "NOT verified (one computer made all runs): ", "verify", library, "--release", "v1")
	gavel(clone, append(stranger, "GAVEL_ALLOW_TRIAL=1"), client.ExitDone, "verified, but you accept a trial farm: ", "verify", library, "--release", "v1")
	gavel(clone, stranger, client.ExitDone, "equal", "rebuild", library, "--release", "v1")
}

// forge has the releasing account build the tag v1 of dir with a changed command, and labels the result as the first
// proof's release. It returns the library, which has that proof beside it.
func forge(t *testing.T, f *farmtest.Farm, dir string, first *lineage.Proof, old, new string) string {
	ctx, out := t.Context(), t.TempDir()
	c := must(recipe.Open(ctx, dir, "v1"))(t)
	defer c.Close()
	job := c.All[0]
	job.Command[2] = strings.Replace(job.Command[2], old, new, 1)
	prepared := must(c.Prepare(ctx, job, first.Release.Images[0]))(t)
	prepared.Order.Action.Silo = strings.ReplaceAll(prepared.Order.Action.Silo, c.ID, first.Commit)
	a, order := must(prepared.Action(nil))(t), *prepared.Order
	order.Action, order.Upload, order.Vary = a.Action, a.Upload, build.VaryClock
	farm := must(client.ConnectKey(ctx, f.Dir, ""))(t)
	defer farm.Close()
	report := must(farm.Run(ctx, &order, client.Watch{}))(t)
	id := [32]byte(must(hex.DecodeString(report.Build))(t))
	if err := farm.Download(ctx, id, out); err != nil || report.ExitStatus(false) != client.ExitDone {
		t.Fatalf("the forged build: %v, %+v", err, report)
	}
	p := must((&lineageclient.Farm{Client: farm.Client}).Evidence(ctx, []lineage.Producer{{Step: lineage.Step{Build: id, Row: lineage.Alone}}}))(t)
	p.Trim()
	claim := *first.Release
	claim.Jobs = []lineage.Job{{Name: job.Name, Build: id}}
	p.Commit, p.Release = first.Commit, &claim
	files.Write(t, out, map[string]string{"dist/" + verifying.ProofName: string(must(lineage.Encode(p))(t))})
	return filepath.Join(out, "dist", "libhello.a")
}
