package e2e

import (
	"slices"
	"testing"

	"gavel/internal/testkit/machineneeds"
)

func TestNoCanaryLeavesAPrivateFarm(t *testing.T) { testCanaries(t, true) }

func TestNoCanaryLeavesAFarmWithPrices(t *testing.T) { testCanaries(t, false) }

// testCanaries uses a farm with default settings, and wants each reader to find exactly what is meant for her. Then it
// opens the guards one by one, and wants the same searches to find each canary.
func testCanaries(t *testing.T, private bool) {
	machineneeds.Root(t)
	machineneeds.Programs(t, "bazel", "busybox")
	m := newMachine(t)
	m.startFarm(private)
	m.buildOtherProject()
	m.makeApp()
	m.releaseAndRun()
	m.submitWithheld()
	m.submitHistory()
	m.runBazel()
	m.addImage()
	m.awaitLog()

	found := map[reader]findings{}
	for _, r := range readers {
		found[r] = m.searchAs(r)
		for _, c := range canaries {
			where, has := found[r][c]
			switch {
			case has && !mayFind(r, c, private):
				t.Errorf("%s finds %s in %s", r, c, where)
			case !has && slices.Contains(meantFor(r, private), c):
				t.Errorf("%s should find %s, so the search misses something", r, c)
			}
		}
	}

	for _, o := range m.openings() {
		o.open()
		before := found[o.to]
		found[o.to] = m.searchAs(o.to)
		for _, c := range o.shows {
			_, had := before[c]
			if where, has := found[o.to][c]; has && !had {
				t.Logf("with %s, %s finds %s in %s", o.name, o.to, c, where)
			} else {
				t.Errorf("with %s, %s should begin to find %s. Found before: %v, and now: %v", o.name, o.to, c, had, has)
			}
		}
	}
}

// opening is something that a user can do to get past a guard.
type opening struct {
	name  string
	to    reader
	shows []canary
	open  func()
}

// openings returns a way to show each canary. An opening stays open, so their order matters.
func (m *machine) openings() []opening {
	all := []opening{
		{"! in .gavelignore", anyWorker, []canary{ignoredEnv, untrackedEnv, npmToken, sshKey}, func() {
			m.submitWith("!/.env", "!/web/.env.local", "!/.npmrc", "!/deploy/id_ed25519")
		}},
		{"branches and !/.git", anyWorker, []canary{stash, droppedCommit}, func() {
			m.owner.sh(m.fill("cd app; git branch stashed stash; git branch dropped $(git log -g -1 --format=%H --grep=<dropped>)"))
			m.submitHistory()
		}},
		{"an archive of git's files", anyWorker, []canary{reflog, gitConfig}, func() {
			m.owner.sh("cd app; tar -czf backup.tgz .git/logs .git/config")
			m.submitWith()
		}},
		{"--env", builds, []canary{environment}, func() {
			m.owner.gavel("cd app; gavel submit --env EDITOR=$EDITOR . -- sh look.sh look.sh")
		}},
		{"! in an image's .gavelignore", otherAccount, []canary{imageEnv}, func() {
			m.owner.gavel("echo '!/.env' >images/base/.gavelignore; gavel image add base dir:images/base")
			m.lookIntoImage()
		}},
		{"copies below /usr", otherAccount, []canary{workerHome, workerVariable, workerKeys, farmKeys}, func() {
			m.operator.sh("cp -r notes " + m.farm.Dir + "/keys shown; env >shown/env")
			m.lookIntoWorkers()
		}},
		{"gavel proxy --only-me=false", localUser, []canary{submitSource, withheldCommand}, func() { m.proxyFlags = "--only-me=false" }},
		{"no --withhold", public, []canary{withheldCommand}, func() {
			m.owner.gavel(m.fill("cd app; gavel submit --output table2 . -- sh -c 'sh look.sh look.sh; echo 4 >table2 # <withheld>'"))
		}},
	}
	if m.private {
		all = append(all,
			opening{"a team", otherAccount, []canary{otherCommand, otherFile}, func() { m.owner.gavel("gavel team set all requester carol") }},
			opening{"gavel up --public-log", public, []canary{otherOutput}, func() {
				m.farm.Stop()
				m.farm.StartWith("--public-log")
			}})
	}
	return append(all, opening{"a proof of the other project", public, []canary{otherCommand, otherFile}, func() {
		m.owner.gavel(m.fill("cd other; gavel prove <other output>.txt -o ../published/other.proof"))
	}})
}
