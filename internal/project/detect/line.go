package detect

import (
	"fmt"
	"strings"

	"mvdan.cc/sh/v3/syntax"
)

// Submit returns the arguments of gavel submit that build the project. dir is the top of its repository.
// An empty image selects the tools of the
// machine that builds. The arguments name a lock file only if gavel submit cannot infer it from the command.
func (p *Project) Submit(dir, image string) []string {
	p = p.atTop()
	var args []string
	if image != "" {
		args = append(args, "--image", image)
	}
	for _, kv := range p.Env {
		args = append(args, "--env", kv)
	}
	if p.unlocked {
		args = append(args, "--lock", "none")
	}
	if p.Name != "" && !p.unlocked {
		for _, lock := range p.Locks {
			args = append(args, "--lock", lock)
		}
	} else if p.python != nil && len(p.Locks) > 0 && p.Locks[0] != "requirements.txt" {
		args = append(args, "--lock", p.Locks[0])
	}
	for _, file := range p.Fetch {
		args = append(args, "--fetch", file)
	}
	switch p.Kind {
	case bazelKind:
		args = append(args, "--memory", fmt.Sprint(bazelGiB, "GiB"), "--pids", bazelPids)
	case javaKind:
		args = append(args, "--memory", fmt.Sprint(javaGiB, "GiB"))
	}
	for _, out := range p.Outputs {
		args = append(args, "--output", out)
	}
	if strings.HasPrefix(dir, "-") {
		dir = "./" + dir
	}
	return append(append(args, dir, "--"), p.Command...)
}

// Line returns words as one line for a shell, each quoted if it has to be.
func Line(words []string) string {
	quoted := make([]string, len(words))
	for i, w := range words {
		q, err := syntax.Quote(w, syntax.LangPOSIX)
		if err != nil { // it has control characters, which POSIX only allows between quotes as they are
			q = "'" + strings.ReplaceAll(w, "'", `'\''`) + "'"
		}
		quoted[i] = q
	}
	return strings.Join(quoted, " ")
}
