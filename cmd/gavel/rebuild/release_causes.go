//go:build linux

package rebuild

import (
	"context"
	"io"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"gavel/cas"
	"gavel/cmd/gavel/cli"
	"gavel/internal/display/words"
	"gavel/internal/project/jobfile"
	"gavel/internal/release/verifying"
	"gavel/raftfsm/build"
	"gavel/verify/diff"
)

// sides holds the released and the rebuilt result of a job, and the locations of their files.
type sides struct {
	dir               string // the job's
	released, rebuilt *build.Manifest
	rebuiltIn         string
	places            func(output string) []string // of a released file; nobody has checked them
	times             []time.Time                  // of the builds
}

func (b *rebuilder) sides(j *jobfile.Job, rebuilt *build.Manifest, rebuiltIn string) sides {
	return sides{
		dir: j.Dir, released: verifying.ResultOf(b.Proof, j), rebuilt: rebuilt, rebuiltIn: rebuiltIn,
		times: []time.Time{verifying.BuiltAt(b.Proof, j), time.Now()},
		places: func(output string) []string {
			return []string{filepath.Join(b.Folder, filepath.FromSlash(b.Commit.Place(b.Commit.Tag, j, output))), b.file}
		},
	}
}

// explain compares each file whose content differs between the released and the rebuilt result, and stores the findings
// in r.Diff.
func (r *Rebuilt) explain(ctx context.Context, s sides) (err error) {
	local, rebuilt := map[[32]byte]string{}, map[string]build.Output{}
	for _, o := range s.rebuilt.Outputs {
		rebuilt[o.Path] = o
	}
	var released, here build.Manifest
	for _, theirs := range s.released.Outputs {
		ours := rebuilt[theirs.Path]
		if theirs.Type != build.OutputFile || ours.Type != build.OutputFile || ours.Digest == theirs.Digest {
			continue
		}
		places, name := s.places(theirs.Path), path.Join(s.dir, theirs.Path)
		at := slices.IndexFunc(places, func(file string) bool { return hasContent(file, cas.OfSum(theirs.Digest, int64(theirs.Size))) })
		if at < 0 {
			r.NotAtHand = append(r.NotAtHand, name)
			continue
		}
		local[theirs.Digest], local[ours.Digest] = places[at], filepath.Join(s.rebuiltIn, filepath.FromSlash(ours.Path))
		theirs.Path, ours.Path = name, name
		released.Outputs, here.Outputs = append(released.Outputs, theirs), append(here.Outputs, ours)
	}
	if len(local) == 0 {
		return nil
	}
	open := func(_ context.Context, sum [32]byte, _ uint64) (io.ReadCloser, error) { return os.Open(local[sum]) }
	r.Diff, err = diff.Results(ctx, "the release", "this machine", &released, &here, open, diff.Options{Around: s.times, ResultModes: true})
	return err
}

// hasContent reports whether file is a regular file whose content has the given digest.
func hasContent(file string, content cas.Digest) bool {
	if info, err := os.Stat(file); err != nil || !info.Mode().IsRegular() || info.Size() != content.Size {
		return false
	}
	f, err := os.Open(file)
	if err != nil {
		return false
	}
	defer f.Close()
	_, err = io.Copy(io.Discard, cas.Verify(content, f))
	return err == nil
}

func (r *Rebuilt) showCauses(term *cli.Terminal) {
	var text strings.Builder
	if r.Diff != nil {
		_ = r.Diff.Text(&text) // a Builder never fails
	}
	for line := range strings.Lines(text.String()) {
		term.Print("  %s", strings.TrimSuffix(line, "\n"))
	}
	if len(r.NotAtHand) > 0 {
		term.Print("  the cause is unknown for %s, because the folder lacks the released content", words.Paths(r.NotAtHand))
	}
}
