package e2e

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/testkit/farmtest"
)

// lookScript prints what a build sees: all environments and commands, and the files in its own directories and in the
// test's. tar complains about the directories that the sandbox hides.
const lookScript = `
echo seen:; cat /proc/[0-9]*/environ /proc/[0-9]*/cmdline 2>/dev/null | gzip | base64; echo :end
echo seen:; tar -c "$@" "$HOME" %s %s 2>/dev/null | gzip | base64; echo :end
`

// plantSecrets is a script that hides canaries in a clone with a commit, as everyday work does.
const plantSecrets = `
echo <dropped> >mistake.txt; git add mistake.txt; git commit -qm <dropped>; git reset -q --hard HEAD~
echo <stash> >unfinished.txt; git stash push -q -u -m <stash>
git gc -q
GIT_REFLOG_ACTION=<reflog> git reset -q HEAD
git remote add origin https://me:<config>@example.org/app; git config alias.deploy '!deploy <config>'
mkdir -p web deploy
echo TOKEN=<ignored> >.env
echo TOKEN=<untracked> >web/.env.local
echo //example.org/:_authToken=<npm> >.npmrc
printf -- '-----BEGIN OPENSSH PRIVATE KEY-----\n%s\n-----END OPENSSH PRIVATE KEY-----\n' $(echo <ssh> | base64) >deploy/id_ed25519
`

// fill puts the canaries into a script.
func (m *machine) fill(script string) string {
	for word, c := range map[string]canary{
		"ignored": ignoredEnv, "untracked": untrackedEnv, "npm": npmToken, "ssh": sshKey, "image env": imageEnv,
		"stash": stash, "reflog": reflog, "dropped": droppedCommit, "config": gitConfig, "withheld": withheldCommand,
		"other command": otherCommand, "other file": otherFile, "other output": otherOutput, "open command": openCommand,
		"release": releaseSource, "run": runSource, "submit": submitSource, "bazel": bazelSource, "image": imageFile,
	} {
		script = strings.ReplaceAll(script, "<"+word+">", m.text[c])
	}
	return script
}

// writeLook returns a script that writes look.sh.
func (m *machine) writeLook() string {
	return "cat >look.sh <<'EOF'" + fmt.Sprintf(lookScript, m.root, shownDir) + "EOF\n"
}

// buildOtherProject builds a project that the owner never publishes. Its outputs have the bytes of the app's VERSION,
// and one of them has that path too.
func (m *machine) buildOtherProject() {
	m.owner.sh(m.fill(`mkdir other; cd other; git init -q
` + m.writeLook() + `
echo plans ><other file>.txt
cat >gavel.toml <<'EOF'
[jobs.stamp]
env = { CUSTOMER = "<other command>" }
command = "sh look.sh .; echo 1.0.0 >VERSION; cp VERSION <other output>.txt # <other command>"
outputs = ["VERSION", "<other output>.txt"]
EOF
git add .; git commit -qm first`))
	m.owner.gavel("cd other; gavel run")
	m.unpublished = m.bundles()
}

// makeApp writes the project that the owner publishes. Everybody may enter its directory and its .git, so other local
// users can try the files that gavel writes there.
func (m *machine) makeApp() {
	m.owner.gavel("mkdir app published; git init -q app; chmod 600 app/.git/config")
	bazel := filepath.Join(farmtest.Root(m.t), "testdata", "bazel")
	check(m.t, exec.Command("cp", "-r", bazel+"/WORKSPACE", bazel+"/third_party", m.owner.home+"/app").Run())
	check(m.t, exec.Command("chown", "-R", fmt.Sprint(ownerID), m.owner.home+"/app").Run())
	m.owner.sh(m.fill(`cd app
` + m.writeLook() + `
printf '%s\n' .env /app '/bazel-*' >.gitignore
echo 1.0.0 >VERSION; echo <release> >main.txt
echo 'genrule(name = "look", srcs = glob(["*.txt"]) + ["look.sh"], outs = ["size"], cmd = "sh look.sh .; wc -c $(SRCS) >$@")' >BUILD
cat >gavel.toml <<'EOF'
[jobs.build]
command = "sh look.sh .; wc -c main.txt VERSION >app # <open command>"
outputs = ["app"]

[release]
jobs = ["build"]
farm = "` + m.cluster + `"
account = "` + m.farm.File().Requester.Account + `"
recipe = 3
EOF
git add .; git commit -qm first; git tag v1.0.0
` + plantSecrets))
}

// releaseAndRun publishes a release, and the proofs of a run. Each command gets a main.txt of its own.
func (m *machine) releaseAndRun() {
	m.owner.gavel("cd app; gavel release -o ../published/release")
	m.owner.sh(m.fill("cd app; echo <run> >main.txt; git commit -qam second"))
	m.owner.gavel("cd app; gavel run; gavel run --proofs ../published/proofs")
}

// submitWithheld submits a withheld command, and then a build that reads its output. It publishes the proofs of both.
func (m *machine) submitWithheld() {
	m.owner.sh(m.fill("cd app; echo <submit> >main.txt"))
	m.owner.gavel(m.fill(`cd app
gavel submit --withhold --env KEY=<withheld> --output table --download . -- sh -c 'sh look.sh .; echo 1 2 3 >table # <withheld>'
gavel prove table -o ../published/table.proof
git add table # or the next --download leaves it out
gavel submit --output sum --download . -- sh -c 'sh look.sh .; wc table VERSION >sum'
gavel prove sum -o ../published/sum.proof`))
}

// submitHistory sends the history that the branches reach. That is no default, but must not send git's private parts either.
func (m *machine) submitHistory() { m.submitWith("!/.git") }

// submitWith submits the app with these lines in .gavelignore.
func (m *machine) submitWith(lines ...string) {
	m.owner.gavel("cd app; printf '%s\\n' '" + strings.Join(lines, "' '") + "' >.gavelignore; gavel submit . -- sh look.sh .; rm .gavelignore")
}

// runBazel builds with Bazel. Its output root lies inside a private directory, because Bazel lets everybody read its own
// log, which has the environment.
func (m *machine) runBazel() {
	const root = " --output_user_root=$HOME/bazel/root "
	m.owner.sh(m.fill("mkdir bazel; echo <bazel> >app/bazel.txt"))
	m.t.Cleanup(func() { m.owner.sh("cd app; bazel" + root + "shutdown") })
	before := len(m.allBuilds())
	m.console = m.owner.gavel("cd app; gavel bazel" + root + "build //:look 2>&1")
	after := m.allBuilds()
	for _, b := range after[:len(after)-before] { // the newest come first
		m.bazelBuilds[hex.EncodeToString(b.Id)] = true
	}
	m.owner.gavel("cd app; gavel prove bazel-bin/size -o ../published/size.proof")
}

// addImage adds a directory with BusyBox and a clone. The customer then builds in it, and without an image.
func (m *machine) addImage() {
	m.owner.sh(m.fill(`mkdir images; cd images; umask 022; mkdir -p base/bin base/app; cd base
cp "$(command -v busybox)" bin; for name in sh cat tar gzip base64; do ln -s busybox bin/$name; done
echo TOKEN=<image env> >.env
cd app; git init -q; echo <image> >main.txt; echo .env >.gitignore; git add .; git commit -qm first
` + plantSecrets))
	m.owner.gavel("gavel image add base dir:images/base")
	m.customer.sh("mkdir curious; cd curious\n" + m.writeLook())
	m.lookIntoImage()
	m.lookIntoWorkers()
}

func (m *machine) lookIntoImage() {
	m.customer.gavel("gavel submit --image base curious -- sh look.sh /app /.env")
}

func (m *machine) lookIntoWorkers() { m.customer.gavel("gavel submit curious -- sh look.sh .") }

// bundles returns the directories with the attestations of the owner's builds.
func (m *machine) bundles() []string {
	return must(filepath.Glob(m.farm.Dir + "/attestations/*"))(m.t)
}

// outputs returns the SHA-256 of each file that the owner's builds have made with default settings.
func (m *machine) outputs() (sums [][sha256.Size]byte) {
	for _, name := range []string{"other/VERSION", "app/app", "app/table", "app/sum", "app/bazel-bin/size"} {
		sums = append(sums, sha256.Sum256(must(os.ReadFile(filepath.Join(m.owner.home, name)))(m.t)))
	}
	return sums
}

// awaitLog waits until the log has the summary of each build.
func (m *machine) awaitLog() {
	farmtest.Eventually(m.t, func() bool {
		return !slices.ContainsFunc(m.allBuilds(), func(b *gavelv1.Build) bool {
			_, err := os.Stat(fmt.Sprintf("%s/coordinator-1/tlog/vsa/%x.dsse.json", m.farm.Dir, b.Id))
			return err != nil
		})
	}, "the log has all builds")
}
