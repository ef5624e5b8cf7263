package upload

import (
	"fmt"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"gavel/cas/tree"
	"gavel/cas/tree/secret"
	"gavel/internal/display/words"
	"gavel/internal/farmdir"
	"gavel/verify/diff"
)

// staysHome reports whether the file p is a known secret that must not be uploaded. name is p, or the path of a link to
// p. A file goes if git tracks it, or if a "!" line without wildcards names the file itself. The files of a commit always
// go.
func (s *selection) staysHome(p, name string, head []byte) bool {
	if s.commit || !secret.Personal(name, head) {
		return false
	}
	return !s.tracked(p) && !s.levels[path.Dir(p)].ours.Asked(p)
}

// behindLink returns the files of the upload that must stay at home, because the link p gives them a secret's name.
// Examples are .env -> settings/mine, and .docker -> settings with a config.json. follow returns the path of the upload to
// which a path leads.
func (s *selection) behindLink(p string, follow func(p string) (string, bool)) (targets []string) {
	for _, inside := range append([]string{"."}, secret.Inside(path.Base(p))...) {
		name := path.Join(p, inside)
		target, ok := follow(name)
		if ok && !s.levels[path.Dir(p)].ours.Asked(name) && s.staysHome(target, name, farmdir.Head(filepath.Join(s.top, target))) {
			targets = append(targets, target)
		}
	}
	return targets
}

// followLinks returns the path to which p leads. ok is false if that path is missing or lies outside the upload.
func (s *selection) followLinks(p string) (target string, ok bool) {
	real, err := filepath.EvalSymlinks(filepath.Join(s.top, p))
	if err == nil {
		target, err = filepath.Rel(s.top, real)
	}
	return filepath.ToSlash(target), err == nil && filepath.IsLocal(target)
}

// withoutLinkedSecrets removes the files that behindLink finds.
func (s *selection) withoutLinkedSecrets(entries []tree.Entry) ([]tree.Entry, error) {
	if err := s.findTop(); err != nil {
		return nil, err
	}
	targets := map[string]bool{}
	for _, e := range entries {
		if e.Type == tree.Symlink {
			for _, target := range s.behindLink(e.Path, s.followLinks) {
				targets[target] = true
			}
		}
	}
	return slices.DeleteFunc(entries, func(e tree.Entry) bool {
		if targets[e.Path] {
			s.secrets = append(s.secrets, e.Path)
		}
		return targets[e.Path]
	}), nil
}

// isSecretFile reports whether a file outside the upload is a known secret, by its own name or by the name of the link p.
func isSecretFile(p, real string) bool {
	head := farmdir.Head(real)
	return secret.Of(head) != secret.None || secret.Personal(p, head) || secret.Personal(real, head) || underDotGit(real)
}

// sendable returns the paths that stayed at home, and that a line in .gavelignore would send.
func (s *selection) sendable() []string { return slices.Concat(s.secrets, s.keepable, s.histories) }

// TellStayedHome names all secrets that Upload has left out, as a detail. It does nothing if o is nil.
func (o *Inputs) TellStayedHome() {
	if o != nil {
		o.tellAllSecrets(o.stayedHome)
	}
}

// tellAllSecrets names each path as a detail, if there are more than other messages show.
func (o *Observer) tellAllSecrets(paths []string) {
	if len(paths) <= words.ShownPaths {
		return
	}
	for _, p := range paths {
		o.TellDetail("stays at home: %s", diff.QuoteWhole(p))
	}
}

// Missed returns the message for a build that has failed after Upload. It names the secrets and repositories that stayed
// at home. It returns "" if there are none, or if o is nil.
func (o *Inputs) Missed() string {
	if o == nil {
		return ""
	}
	// Ignored files are read only now, because there can be thousands.
	paths := slices.Concat(slices.DeleteFunc(slices.Sorted(slices.Values(o.ignored)), func(p string) bool {
		return !secret.Personal(p, farmdir.Head(filepath.Join(o.Dir, p)))
	}), o.stayedHome)
	if len(paths) == 0 {
		return ""
	}
	command := strings.Join(o.Action.Argv, " ")
	scores := map[string]int{}
	for _, p := range paths {
		scores[p] = mention(command, p)
	}
	slices.SortStableFunc(paths, func(a, b string) int { return scores[b] - scores[a] })
	return fmt.Sprintf("the failed build did not get %s; %s", words.Paths(paths), howToSend(paths))
}

// mention scores how exactly a command names the file p. A whole path counts more than a name alone, and 0 means neither.
func mention(command, p string) int {
	has := func(name string) bool {
		found, _ := regexp.MatchString(`(?:^|[^\w.-])`+regexp.QuoteMeta(name)+`(?:$|[^\w.-])`, command) // a name that is not UTF-8 is not found
		return found
	}
	switch {
	case has(p):
		return 1 + len(p)
	case has(path.Base(p)):
		return 1
	}
	return 0
}

func howToSend(paths []string) string {
	return fmt.Sprintf("if a build needs such a file, and others may read it, add a line such as this to %s: !/%s", IgnoreName, pathOr(paths[0], "PATH"))
}
