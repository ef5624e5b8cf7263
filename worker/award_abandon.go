package worker

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/invitation"
	"gavel/internal/base/lazyregexp"
	"gavel/internal/display"
	"gavel/internal/logins"
	"gavel/raftfsm/build"
)

// abandon gives the assignment back, so that the farm need not wait for it to expire.
func (w *executor) abandon(ctx context.Context, l assignment, why error) error {
	w.log.Error("giving up the assignment", "build", full(l.build), "lease", short(l.id), "why", why)
	w.giveReason(ctx, l, why)
	return w.sendOrLog(ctx, build.TypeAbandon, &build.LeaseRef{Build: l.build, Lease: l.id}, l)
}

// reasonTimeout limits the call that tells the farm why an assignment is abandoned, because the next worker waits for
// that call.
const reasonTimeout = 3 * time.Second

// reasonTaker is a Farm that can pass on to the requester why a worker abandoned an assignment.
type reasonTaker interface {
	GiveReason(ctx context.Context, in *gavelv1.GiveReasonRequest) error
}

// GiveReason implements reasonTaker.
func (f farmClient) GiveReason(ctx context.Context, in *gavelv1.GiveReasonRequest) error {
	_, err := f.Farm().GiveReason(ctx, in)
	return err
}

// giveReason tells the farm why the worker abandons an assignment. Call it before sending the command that abandons it,
// because that command may end the build. If the call fails, only the reason is lost.
func (w *executor) giveReason(ctx context.Context, l assignment, why error) {
	to, ok := w.cluster.(reasonTaker)
	if !ok {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, reasonTimeout)
	defer cancel()
	text := publicReason(why, w.kept.workDir(l.id), os.Environ())
	if err := to.GiveReason(ctx, &gavelv1.GiveReasonRequest{Build: l.build[:], Lease: l.id[:], Text: text}); err != nil {
		w.log.Warn("the requester cannot read why this worker gives up", "build", full(l.build), "lease", short(l.id), "why", err)
	}
}

var (
	urlPattern     = lazyregexp.New(`[a-zA-Z][a-zA-Z0-9+.-]*://[^\s"']*[^\s"':,;.)]`)
	addressPattern = lazyregexp.New(`\b\d{1,3}(\.\d{1,3}){3}(:\d+)?\b|\[[0-9a-fA-F:.]*:[0-9a-fA-F:.]*(%\w+)?\](:\d+)?|\b[a-zA-Z][\w.-]*:\d{2,5}\b`)
	lookupPattern  = lazyregexp.New(`\blookup [\w.-]+`)
	// pathPattern matches an absolute path, with the character before it.
	pathPattern = lazyregexp.New(`(^|[^\w.-])/[^\s"']*[^\s"':,;)]`)
	// commonPath matches the paths that reveal nothing about a machine's owner.
	commonPath   = lazyregexp.New(`^(/proc(/sys|/self)[\w/.-]*|/proc|/sys|/sys/fs/cgroup|/dev(/[a-z-]+)?|(/usr)?/s?bin/[\w.+-]+|/tmp|/build)$`)
	secretName   = lazyregexp.New(`(?i)token|secret|passw|key|credential|proxy|auth`)
	secretSyntax = lazyregexp.New(`(?i)\b(bearer |(?:token|secret|password)=)\S+`)
)

// publicReason returns an error's text for a requester, without this machine's paths, addresses and secrets. workDir
// is the assignment's directory, and env the worker's environment. The worker's own log has the whole text.
func publicReason(why error, workDir string, env []string) string {
	text := strings.ReplaceAll(why.Error(), errUnfit.Error()+": ", "")
	dirs := []string{filepath.Dir(filepath.Dir(workDir))}
	for _, pair := range env {
		switch name, value, _ := strings.Cut(pair, "="); {
		case name == "HOME" || name == "TMPDIR":
			dirs = append(dirs, value)
		case secretName.MatchString(name) && len(value) >= 8: // a shorter value is more likely a switch
			text = strings.ReplaceAll(text, value, "[secret]")
		}
	}
	if failed, ok := errors.AsType[*fs.PathError](why); ok {
		dirs = append(dirs, failed.Path)
	}
	slices.SortFunc(dirs, func(a, b string) int { return cmp.Compare(len(b), len(a)) })
	for _, dir := range dirs { // pathPattern would end at a blank or a quote in these
		if filepath.IsAbs(dir) && strings.ContainsAny(dir, " \t\"'") {
			text = strings.ReplaceAll(text, dir, "/private")
		}
	}
	text = secretSyntax.ReplaceAllString(invitation.Hide(logins.Hide(text)), "${1}[secret]")
	text = urlPattern.ReplaceAllString(text, "[address]")
	text = pathPattern.ReplaceAllStringFunc(text, func(found string) string {
		before := pathPattern.FindStringSubmatch(found)[1]
		if commonPath.MatchString(found[len(before):]) {
			return found
		}
		return before + "[path]"
	})
	text = addressPattern.ReplaceAllString(text, "[address]")
	text = lookupPattern.ReplaceAllString(text, "lookup [address]")
	return display.GaveUpLine(strings.ReplaceAll(text, "\n", "; ")) // errors.Join writes a line for each error
}
