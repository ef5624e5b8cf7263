package repocheck

import (
	"go/ast"
	"go/constant"
	"path"
	"regexp"
	"slices"
	"testing"
)

// gitHome is the one package that starts git, because a clone's configuration can make git run programs.
const gitHome = "internal/base/gitcheckout"

var (
	startsProgram = regexp.MustCompile(`^(os/exec\.(Command|CommandContext|Cmd)|os\.StartProcess|syscall\.(Exec|ForkExec|StartProcess))$`)
	gitCommand    = regexp.MustCompile(`^(\S*/)?git(\.exe)?$`)
)

// filesThatStartGit returns the files that both start a program and use git's name as a constant.
func (c *code) filesThatStartGit() (names []string) {
	for _, file := range c.files {
		var starts, namesGit bool
		ast.Inspect(file.File, func(n ast.Node) bool {
			e, ok := n.(ast.Expr)
			if !ok {
				return true
			}
			if o := c.objectOf(e); o != nil && o.Pkg() != nil && o.Parent() == o.Pkg().Scope() {
				starts = starts || startsProgram.MatchString(o.Pkg().Path()+"."+o.Name())
			}
			if v := c.Types[e].Value; v != nil && v.Kind() == constant.String {
				namesGit = namesGit || gitCommand.MatchString(constant.StringVal(v))
			}
			return true
		})
		if starts && namesGit {
			names = append(names, file.name)
		}
	}
	return names
}

func TestOnlyCheckoutStartsGit(t *testing.T) {
	c, err := productCode()
	if err != nil {
		t.Fatal(err)
	}
	files := c.filesThatStartGit()
	if len(files) == 0 {
		t.Errorf("the check does not find that %s starts git", gitHome)
	}
	for _, file := range files {
		if path.Dir(file) != gitHome {
			t.Errorf("%s starts git: use Git, Isolated or Online of %s", file, gitHome)
		}
	}
}

func TestStartsOfGitAreFound(t *testing.T) {
	const exec = "import \"os/exec\"\n"
	got := sketchCode(t, map[string]string{
		"a": exec + `func f() { exec.Command("git", "status") }`,
		"b": exec + `const program = "/usr/bin/" + "git"; func run(p string) { _ = exec.Cmd{Path: p} }; func f() { run(program) }`,
		"c": exec + `func f() { p, _ := exec.LookPath("git"); exec.Command(p) }`,
		"d": exec + `func f() { exec.Command("go", "github") }`,
		"e": exec + `func f(err error, kind string) bool { return kind == "git" && err == exec.ErrNotFound }`,
	}).filesThatStartGit()
	if want := []string{"a/x.go", "b/x.go", "c/x.go"}; !slices.Equal(got, want) {
		t.Errorf("found %v, want %v", got, want)
	}
}
