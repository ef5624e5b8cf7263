package operating

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"go.yaml.in/yaml/v3"

	"gavel/internal/testkit/farmtest"
	"gavel/internal/testkit/files"
	"gavel/internal/testkit/issuertest"
	"gavel/internal/testkit/machineneeds"
)

const (
	// endLogins makes the farm end a job's first login at once, and its login after gavel run.
	endLogins = "END_LOGINS=1"
	// shortLogin is so short that gavel takes an early end for a clock that lags.
	shortLogin = "4m"
	// cancelTimeout is how long GitHub waits before it kills all processes of a cancelled step.
	cancelTimeout = 10 * time.Second
)

// job runs the lines of a template as GitHub or GitLab would in a container: the workspace belongs to another user.
type job struct {
	t                           *testing.T
	workspace, artifacts, cache string
	env                         map[string]string
	context                     map[string]string // of GitHub's expressions
	// cancel, once it is closed, cancels the job: the running script gets signal, and only the last steps follow.
	cancel    chan struct{}
	signal    func(shell int) error
	cancelled bool
}

// newJob checks a repository out.
func newJob(t *testing.T, repository string, env ...string) *job {
	machineneeds.Root(t)
	machineneeds.Programs(t, "curl")
	j := &job{t: t, workspace: t.TempDir(), artifacts: t.TempDir(), cache: t.TempDir(), context: map[string]string{}}
	j.env = map[string]string{"HOME": t.TempDir(), "TMPDIR": t.TempDir(), "PATH": os.Getenv("PATH"), "CI": "true",
		"GOFLAGS": os.Getenv("GOFLAGS"), "GOCACHE": output(t, "go", "env", "GOCACHE"), "GOPROXY": "off"}
	maps.Copy(j.env, variables(env))
	files.Write(t, j.env["HOME"], map[string]string{".config/go/telemetry/mode": "off"}) // or a process of Go outlives the job
	output(t, "git", "clone", "-q", "--no-hardlinks", repository, j.workspace)
	output(t, "chown", "-R", "1001:1001", j.workspace)
	return j
}

func output(t *testing.T, program string, args ...string) string {
	t.Helper()
	out, err := exec.Command(program, args...).CombinedOutput()
	if err != nil {
		t.Fatalf("%s %v: %v: %s", program, args, err, out)
	}
	return strings.TrimSpace(string(out))
}

func variables(lines []string) map[string]string {
	all := map[string]string{}
	for _, line := range lines {
		name, value, _ := strings.Cut(line, "=")
		all[name] = value
	}
	return all
}

func (j *job) read(file string, into any) {
	j.t.Helper()
	raw, err := os.ReadFile(filepath.Join(farmtest.Root(j.t), file))
	if err == nil {
		err = yaml.Unmarshal(raw, into)
	}
	if err != nil {
		j.t.Fatalf("%s: %v", file, err)
	}
}

// shell runs a script in the workspace. The shell's last argument is the script's file.
func (j *job) shell(script string, env map[string]string, shell ...string) {
	j.t.Helper()
	dir := j.t.TempDir()
	files.Write(j.t, dir, map[string]string{"script": script})
	c := exec.CommandContext(j.t.Context(), shell[0], append(shell[1:], filepath.Join(dir, "script"))...)
	c.Dir = j.workspace
	for _, set := range []map[string]string{j.env, env} {
		for name, value := range set {
			c.Env = append(c.Env, name+"="+value)
		}
	}
	var said bytes.Buffer
	c.Stdout, c.Stderr, c.SysProcAttr = &said, &said, &syscall.SysProcAttr{Setpgid: true}
	if err := c.Start(); err != nil {
		j.t.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() { ended <- c.Wait() }()
	select {
	case err := <-ended:
		if err != nil {
			j.t.Fatalf("%v of\n%s\nIt said\n%s", err, script, &said)
		}
	case <-j.cancel:
		j.cancel, j.cancelled = nil, true
		if err := j.signal(c.Process.Pid); err != nil {
			j.t.Fatal(err)
		}
		kill := time.AfterFunc(cancelTimeout, func() { _ = syscall.Kill(-c.Process.Pid, syscall.SIGKILL) })
		defer kill.Stop()
		<-ended
	}
}

// artifact returns the directory into which an artifact was downloaded.
func (j *job) artifact(name string) string { return filepath.Join(j.artifacts, name) }

func untar(t *testing.T, file string) string {
	dir := t.TempDir()
	output(t, "tar", "-xf", file, "-C", dir)
	return dir
}

// gitLab runs a job of a pipeline. One shell runs all its lines, and another its after_script. Its cache and artifacts keep modes and links.
func (j *job) gitLab(file, name string, token func(audience string) string) {
	j.t.Helper()
	var pipeline map[string]struct {
		Before           []string `yaml:"before_script"`
		Script           []string
		After            []string `yaml:"after_script"`
		Variables        map[string]string
		Tokens           map[string]struct{ Aud string } `yaml:"id_tokens"`
		Cache, Artifacts struct {
			Key   string
			Paths []string
		}
	}
	j.read(file, &pipeline)
	p, expand := pipeline[name], func(s string) string { return os.Expand(s, func(name string) string { return j.env[name] }) }
	j.env["GITLAB_CI"], j.env["CI_PROJECT_DIR"] = "true", j.workspace
	j.env["CI_JOB_ID"] = "1"
	j.signal = func(shell int) error { return syscall.Kill(-shell, syscall.SIGTERM) }
	for name, value := range p.Variables {
		j.env[name] = cmp.Or(j.env[name], expand(value)) // the project's settings win
	}
	for name, declared := range p.Tokens {
		j.env[name] = token(expand(declared.Aud))
	}
	cache := filepath.Join(j.cache, expand(p.Cache.Key))
	j.copyPaths(cache, j.workspace, p.Cache.Paths...)
	j.shell(strings.Join(append(p.Before, p.Script...), "\n"), nil, "bash", "-o", "errexit", "-o", "pipefail")
	status := map[bool]string{false: "success", true: "canceled"}[j.cancelled]
	j.shell(strings.Join(p.After, "\n"), map[string]string{"CI_JOB_STATUS": status}, "bash", "-o", "errexit", "-o", "pipefail")
	if left, _ := os.ReadDir(j.workspace + ".tmp"); len(left) > 0 {
		j.t.Errorf("the job leaves %v to the runner's next job", left)
	}
	j.copyPaths(j.workspace, cache, p.Cache.Paths...)
	j.copyPaths(j.workspace, j.artifact(name), p.Artifacts.Paths...)
}

// copyPaths copies those of the paths that exist, and reports whether there were any.
func (j *job) copyPaths(from, to string, paths ...string) (found bool) {
	for _, p := range paths {
		if _, err := os.Stat(filepath.Join(from, p)); err == nil {
			output(j.t, "mkdir", "-p", to)
			output(j.t, "cp", "-a", filepath.Join(from, p), to)
			found = true
		}
	}
	return found
}

// step is one of a workflow or an action of GitHub.
type step struct {
	ID, If, Run, Shell, Uses string
	Env, With                map[string]string
}

// workflow runs the job "build". The settings are the repository's variables and secrets.
func (j *job) workflow(file string, settings []string) {
	j.t.Helper()
	var w struct {
		Jobs map[string]struct {
			Env   map[string]string
			Steps []step
		}
	}
	j.read(file, &w)
	for name, value := range variables(settings) {
		j.context["vars."+name], j.context["secrets."+name] = value, value
	}
	maps.Copy(j.env, j.evaluate(w.Jobs["build"].Env))
	j.steps(w.Jobs["build"].Steps)
}

// action runs gavel's action from a directory with gavel's sources, on a machine without Go.
// The setting GAVEL_NAME is the input "name".
func (j *job) action(sources string, settings []string) {
	j.t.Helper()
	var a struct {
		Inputs map[string]struct{ Default string }
		Runs   struct{ Steps []step }
	}
	j.read("packaging/github/action.yml", &a)
	for name, input := range a.Inputs {
		j.context["inputs."+name] = cmp.Or(variables(settings)["GAVEL_"+strings.ToUpper(name)], input.Default)
	}
	j.env["GITHUB_ACTION_PATH"] = filepath.Join(sources, "packaging", "github")
	j.env["PATH"] = strings.Join(slices.DeleteFunc(filepath.SplitList(j.env["PATH"]), func(dir string) bool {
		holds := func(name string) bool { _, err := os.Stat(filepath.Join(dir, name)); return err == nil }
		return holds("gavel") || holds("go") && !holds("tar")
	}), ":")
	j.steps(a.Runs.Steps)
}

var (
	expression = regexp.MustCompile(`\$\{\{ (\S+) \}\}`)
	comparison = regexp.MustCompile(`^(\S+) ([=!])= '(.*)'$`)
)

func (j *job) evaluate(texts map[string]string) map[string]string {
	values := map[string]string{}
	for name, text := range texts {
		values[name] = expression.ReplaceAllStringFunc(text, func(e string) string { return j.context[expression.FindStringSubmatch(e)[1]] })
	}
	return values
}

// holds evaluates a step's condition. No earlier step has failed.
func (j *job) holds(condition string) bool {
	terms := strings.Split(condition, " && ")
	if !slices.Contains(terms, "always()") && slices.Contains(terms, "cancelled()") != j.cancelled {
		return false
	}
	for _, term := range terms {
		m := comparison.FindStringSubmatch(term)
		if m == nil && term != "" && term != "always()" && term != "cancelled()" {
			j.t.Fatalf("the runner does not know the condition %q", term)
		}
		if m != nil && (j.context[m[1]] == m[3]) != (m[2] == "=") {
			return false
		}
	}
	return true
}

func (j *job) steps(steps []step) {
	j.t.Helper()
	temp := j.t.TempDir()
	j.context["runner.temp"] = temp
	j.signal = func(shell int) error { return syscall.Kill(shell, syscall.SIGINT) } // its children get none
	maps.Copy(j.env, map[string]string{"GITHUB_ACTIONS": "true", "GITHUB_WORKSPACE": j.workspace, "RUNNER_TEMP": temp,
		"RUNNER_OS": "Linux", "RUNNER_ARCH": "X64", "GITHUB_STEP_SUMMARY": filepath.Join(temp, "summary")})
	for _, s := range steps {
		if !j.holds(s.If) {
			continue
		}
		if s.Uses != "" {
			j.use(s)
			continue
		}
		env, dir := j.evaluate(s.Env), j.t.TempDir()
		for _, name := range []string{"GITHUB_ENV", "GITHUB_PATH", "GITHUB_OUTPUT"} {
			env[name] = filepath.Join(dir, name)
		}
		j.shell(s.Run, env, map[string][]string{"": {"bash", "-e"}, "bash": {"bash", "--noprofile", "--norc", "-eo", "pipefail"}}[s.Shell]...)
		lines := func(name string) []string {
			raw, _ := os.ReadFile(env[name]) // a step need not write it
			return strings.FieldsFunc(string(raw), func(r rune) bool { return r == '\n' })
		}
		for name, value := range variables(lines("GITHUB_ENV")) {
			j.env[name], j.context["env."+name] = value, value
		}
		for name, value := range variables(lines("GITHUB_OUTPUT")) {
			j.context["steps."+s.ID+".outputs."+name] = value
		}
		for _, dir := range lines("GITHUB_PATH") {
			j.env["PATH"] = dir + ":" + j.env["PATH"]
		}
	}
}

// use does what one of GitHub's own actions does.
func (j *job) use(s step) {
	j.t.Helper()
	with := j.evaluate(s.With)
	path := with["path"]
	if !filepath.IsAbs(path) {
		path = filepath.Join(j.workspace, path)
	}
	switch name, _, _ := strings.Cut(s.Uses, "@"); name {
	case "actions/checkout":
		if with["persist-credentials"] != "false" {
			j.t.Error("the checkout keeps the job's token")
		}
	case "actions/setup-go":
		if with["go-version"] != sourcesGo {
			j.t.Errorf("the job installs Go %q", with["go-version"])
		}
		j.env["PATH"] = filepath.Join(output(j.t, "go", "env", "GOROOT"), "bin") + ":" + j.env["PATH"]
	case "actions/cache/restore":
		if j.copyPaths(filepath.Join(j.cache, with["key"]), filepath.Dir(path), filepath.Base(path)) {
			j.context["steps."+s.ID+".outputs.cache-hit"] = "true"
		}
	case "actions/cache/save":
		j.copyPaths(filepath.Dir(path), filepath.Join(j.cache, with["key"]), filepath.Base(path))
	case "actions/upload-artifact": // follows links, and drops modes
		info, err := os.Stat(path)
		if err != nil {
			if with["if-no-files-found"] == "error" {
				j.t.Fatal(err)
			}
			return
		}
		if info.IsDir() {
			path += "/."
		}
		output(j.t, "mkdir", j.artifact(with["name"]))
		output(j.t, "cp", "-RL", "--no-preserve=mode", path, j.artifact(with["name"]))
	default:
		j.t.Fatalf("the runner does not know the action %s", s.Uses)
	}
}

// gavelScript starts this test as gavel. With endLogins, it logs out with a copy of the key, so the job does not know.
// The file $HOME/waiting shows that the job has begun to wait for builds.
func gavelScript() string {
	return "#!/bin/sh\nexport " + farmtest.PlayVariable + "=1\ngavel='" + os.Args[0] + `'
case $1 in run | wait) : >"$HOME/waiting" ;; esac
[ -n "$END_LOGINS" ] || exec "$gavel" "$@"
"$gavel" "$@" || exit
case "$1 $2" in
"ci login") key=$3; [ ! -e "$HOME/ended" ] || exit 0 ;;
"run "*) key=$GAVEL_KEY ;;
*) exit 0 ;;
esac
cp "$key" "$HOME/ended" && "$gavel" ci logout --key "$HOME/ended"
`
}

// released serves an archive like a release's, and returns the variables that name it.
func released(t *testing.T) []string {
	dir := t.TempDir()
	files.Write(t, dir, map[string]string{"gavel-1/bin/gavel": gavelScript()})
	archive, err := exec.Command("tar", "-C", dir, "--mode=755", "-cz", "gavel-1").Output()
	if err != nil {
		t.Fatal(err)
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(archive) }))
	t.Cleanup(server.Close)
	return []string{"GAVEL_ARCHIVE=" + server.URL, fmt.Sprintf("GAVEL_SHA256=%x", sha256.Sum256(archive))}
}

// sourcesGo is the version of Go that gavelSources asks for.
const sourcesGo = "1.24.0"

// gavelSources returns a repository in the place of gavel's, which would take minutes to build. Its program runs gavelScript.
func gavelSources(t *testing.T) string {
	dir := t.TempDir()
	files.Write(t, dir, map[string]string{"go.mod": "module gavel\n\ngo " + sourcesGo + "\n", "packaging/github/action.yml": "", "cmd/gavel/main.go": fmt.Sprintf(
		"package main\nimport (\"os\"; \"syscall\")\nfunc main() { panic(syscall.Exec(\"/bin/sh\", append([]string{\"sh\", \"-c\", %q}, os.Args...), os.Environ())) }\n", gavelScript())})
	files.GitIn(t, dir, "init")
	files.GitIn(t, dir, "add", ".")
	files.GitIn(t, dir, "commit", "-m", "gavel")
	return dir
}

// failTokensOnce makes GitHub's token service answer the first request of each login with 503.
func failTokensOnce(i *issuertest.Issuer) {
	i.Faults.Refuse, i.Faults.Status = 1, http.StatusServiceUnavailable
	i.Faults.Only = func(r *http.Request) bool { return r.URL.Path == "/token" }
}
