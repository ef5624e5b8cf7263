package actioncache

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/protobuf/proto"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/internal/assurance"
	"gavel/internal/protocol/assurancepb"
	"gavel/internal/reapi/pipeline"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// outcome is the result that a farm build produced for an action, for comparison with uploaded results.
type outcome struct {
	result *repb.ActionResult // names the build
	by     author
	test   bool
}

// judge compares the uploaded results of an action with a verified result of the farm, and confirms or withdraws them.
// It calls `built` to get the farm's result only if an upload needs a verdict, and `built` may return nil. If
// `everywhere` is set, uploads at other coordinators are included. After a failure the uploads stay unverified until
// the next build or hit.
func (s uploads) judge(ctx context.Context, who reader, q Query, everywhere bool, built func() (*outcome, error)) {
	for _, n := range q.names() {
		open, err := s.unjudged(ctx, who, n, q.Instance, everywhere)
		if len(open) > 0 && (!n.blake3 || s.verifyBlake3Claim(ctx, q).Blake3 == n.Digest) {
			var o *outcome
			if o, err = built(); o != nil {
				err = s.applyVerdict(ctx, who, q, n, o, open)
			}
		}
		if err != nil && ctx.Err() == nil {
			s.config.Log.Warn("the uploads of an action are not compared with its build", "action", n.Digest, "why", err)
		}
	}
}

// pendingUpload is an uploaded result that still needs a verdict, or whose withdrawal is not fully announced yet.
type pendingUpload struct {
	upload
	// withdrawal is the verdict that withdrew the upload, or nil if no build has judged it yet. A withdrawn upload stays
	// listed until all affected accounts have been notified.
	withdrawal *gavelv1.UploadedResult
}

// unjudged returns the uploads (results that clients built themselves) of action n that can be compared with a build
// for `who`, and that have no verdict yet. It also returns the uploads that were withdrawn but are still listed. If
// `everywhere` is set, it first fetches the lists of uploads from the other coordinators.
func (s uploads) unjudged(ctx context.Context, who reader, n name, instance string, everywhere bool) ([]pendingUpload, error) {
	if s.config.Note == nil {
		return nil, nil
	}
	lists := s.lists(n, instance, who.writeCircles()...)
	if everywhere {
		if err := s.set.Fetch(ctx, lists...); err != nil {
			return nil, err
		}
	}
	var open []pendingUpload
	for _, u := range s.listed(lists) {
		key := keyOf(n.Digest, new(u.idIn(n, instance, u.Circle)))
		j, err := s.readJudgement(key)
		if j == nil && err == nil {
			if err = s.set.Fetch(ctx, key); err == nil {
				j, err = s.readJudgement(key)
			}
		}
		if err != nil {
			return nil, err
		}
		if j.GetDiffers() != "" || j == nil && s.config.sameRoute(ctx, who, u.resolvedPlatform) == nil {
			open = append(open, pendingUpload{u, j})
		}
	}
	return open, nil
}

// applyVerdict compares each upload in `open` with the farm's result o, and confirms or withdraws the upload. It does
// nothing unless o is verified.
func (s uploads) applyVerdict(ctx context.Context, who reader, q Query, n name, o *outcome, open []pendingUpload) error {
	id, row, err := pipeline.BuildOf(o.result.ExecutionMetadata.GetWorker())
	if err != nil || s.config.Release(ctx, who.account, id, row, assurance.Order{Confirmations: 1}) != nil {
		return err // only a verified result says anything about another
	}
	outputs, test := &repb.ActionResult{ExitCode: o.result.ExitCode}, o.test || hasReport(o.result)
	logs := pipeline.LogsOf(o.result)
	if !test {
		outputs = proto.CloneOf(o.result)
		dropLogs(outputs, logs)
		outputs.StdoutDigest, outputs.StderrDigest = nil, nil
	}
	farm, err := s.listingOf(ctx, who.id, false, outputs)
	if err != nil {
		return err
	}
	for _, u := range open {
		j := u.toProto(n, q.Instance)
		if u.withdrawal != nil {
			copyVerdict(j, u.withdrawal)
		} else {
			var decided bool
			if j.Differs, decided = s.difference(ctx, n, &u.upload, farm, test, logs); !decided {
				continue
			}
			j.Build, j.Row = id[:], int32(row)
			if j.Differs != "" {
				if !test {
					j.Wrong = s.wrongFiles(ctx, n, &u.upload, farm, logs)
				}
				if j.Command = u.Command; j.Command == nil {
					j.Command = s.describe(ctx, who.id, n).command
				}
			}
		}
		if err := s.record(ctx, n, j); err != nil {
			return err
		}
		if j.Differs != "" {
			if err := s.announceWithdrawal(ctx, who, q, &u.upload, o, j); err != nil {
				return err
			}
			if err := s.unlist(ctx, n, q.Instance, &u.upload); err != nil {
				return err
			}
		}
	}
	return nil
}

// copyVerdict copies the fields that hold a build's verdict from one upload record to another.
func copyVerdict(to, from *gavelv1.UploadedResult) {
	to.Command, to.Build, to.Row, to.Differs, to.Wrong = from.Command, from.Build, from.Row, from.Differs, from.Wrong
}

// record stores the verdict on an upload. When it returns, a withdrawal is on disk at a majority of the coordinators.
func (s uploads) record(ctx context.Context, n name, j *gavelv1.UploadedResult) error {
	raw, err := proto.Marshal(j)
	if err != nil {
		return err
	}
	key := keyOf(n.Digest, (*build.ID)(j.Id))
	if err := s.set.Write(wire.Encode(&entry{Result: wrapped(&judgement{raw})}), key); err != nil {
		return err
	}
	return s.set.Spread(ctx, key)
}

// unlist removes an upload from the lists of its owner and its team.
func (s uploads) unlist(ctx context.Context, n name, instance string, u *upload) error {
	lists := s.lists(n, instance, slices.Compact([]build.ID{u.Owner, u.Circle})...)
	err := s.set.Fetch(ctx, lists...)
	err = errors.Join(err, s.changeLists(lists, func(l *list) { l.Uploads = slices.DeleteFunc(l.Uploads, u.same) }))
	return errors.Join(err, s.set.Spread(ctx, lists...))
}

// hasReport reports whether a result contains Bazel's test.xml. That identifies a test whose action was not marked as
// one, for example by a proxy of an earlier release.
func hasReport(r *repb.ActionResult) bool {
	return slices.ContainsFunc(r.OutputFiles, func(f *repb.OutputFile) bool {
		return path.Base(f.Path) == "test.xml" && strings.Contains(f.Path, "/testlogs/")
	})
}

// dropLogs removes the declared logs from a result, because they may differ between honest runs.
func dropLogs(r *repb.ActionResult, logs []string) {
	r.OutputFiles = withoutPaths(r.OutputFiles, logs)
	r.OutputDirectories = withoutPaths(r.OutputDirectories, logs)
	r.OutputSymlinks = withoutPaths(r.OutputSymlinks, logs)
	//lint:ignore SA1019 clients of REAPI 2.0 list links here
	for _, links := range []*[]*repb.OutputSymlink{&r.OutputFileSymlinks, &r.OutputDirectorySymlinks} {
		*links = withoutPaths(*links, logs)
	}
}

func withoutPaths[O interface{ GetPath() string }](outputs []O, paths []string) []O {
	return slices.DeleteFunc(outputs, func(o O) bool { return slices.Contains(paths, path.Clean(o.GetPath())) })
}

// difference describes how an upload differs from the farm's result, or returns "" if they agree. For a test, only the
// exit code is compared. decided is false if the comparison is inconclusive.
func (s uploads) difference(ctx context.Context, n name, u *upload, farm *listing, test bool, logs []string) (differs string, decided bool) {
	r := &repb.ActionResult{}
	switch err := proto.Unmarshal(u.Result, r); {
	case err != nil:
		return "", false
	case r.ExitCode != farm.exitCode:
		return fmt.Sprintf("it has exit code %d, and the build %d", r.ExitCode, farm.exitCode), true
	case test, u.Content == farm.sum():
		return "", true
	}
	dropLogs(r, logs)
	theirs, err := s.listingOf(ctx, u.Owner, n.blake3, r)
	if err != nil { // its blobs may be gone
		return "its outputs differ", !farm.hasLinks()
	}
	differs = theirs.differsFrom(farm)
	return differs, differs != ""
}

// maxWrongFiles limits how many wrong files of a withdrawn upload are recorded for gavel confirm. maxWrongPathBytes
// limits the length of each path.
const maxWrongFiles, maxWrongPathBytes = 1000, 200

// wrongFiles returns the files of an upload whose content appears nowhere in the farm's result. Empty files are
// ignored. It returns nil if one of the upload's blobs is gone.
func (s uploads) wrongFiles(ctx context.Context, n name, u *upload, farm *listing, logs []string) (wrong []*gavelv1.UploadedFile) {
	r := &repb.ActionResult{}
	if proto.Unmarshal(u.Result, r) != nil {
		return nil
	}
	dropLogs(r, logs)
	theirs, err := s.listingOf(ctx, u.Owner, n.blake3, r)
	if err != nil {
		return nil
	}
	seen := map[cas.Digest]bool{}
	for _, x := range farm.leaves {
		seen[x.file] = true
	}
	for _, p := range slices.Sorted(maps.Keys(theirs.leaves)) {
		if d := theirs.leaves[p].file; d.Size > 0 && !seen[d] && !theirs.followed(p, farm) && len(wrong) < maxWrongFiles {
			end := strings.ToValidUTF8(p[max(0, len(p)-maxWrongPathBytes):], "")
			wrong, seen[d] = append(wrong, &gavelv1.UploadedFile{Path: end, Digest: d.String()}), true
		}
	}
	return wrong
}

// announceWithdrawal logs that an upload was withdrawn, and notifies the uploader and the accounts that requested the
// contradicting build. Accounts that have used the upload find the verdict later by the upload's id.
func (s uploads) announceWithdrawal(ctx context.Context, who reader, q Query, u *upload, o *outcome, j *gavelv1.UploadedResult) error {
	s.config.Log.Warn("an uploaded result is withdrawn, because a verified build contradicts it", "action", j.Action, "instance", j.Instance,
		"uploader", j.UploaderName, "outputs", j.Outputs, "build", fmt.Sprintf("%x", j.Build), "why", j.Differs)
	hear := []build.ID{u.Account}
	if q.origin == assurancepb.Execute || o.by.Account == who.account {
		hear = append(hear, who.account)
	}
	if !who.Isolated && s.config.inTeam(who, o.by) {
		hear = append(hear, o.by.Account)
	}
	var err error
	for _, account := range hear {
		err = errors.Join(err, s.config.Note(ctx, account, j))
	}
	return err
}

// judgement is the stored verdict with which a verified build has confirmed or withdrawn an upload. It never changes.
type judgement struct {
	shown []byte // gavelv1.UploadedResult
}

// Code is the canonical encoding.
func (j *judgement) Code(c *wire.Coder) { c.Blob(&j.shown, maxResultBytes) }

// readJudgement returns the stored judgement of an upload, or nil, and marks its row as used. A damaged row
// gives nil, so its upload is unverified until the next build.
func (s uploads) readJudgement(key string) (*gavelv1.UploadedResult, error) {
	raw, err := s.set.Read(key, time.Now())
	return parseEntry(raw).judgement(), err
}

// judgement decodes the verdict on an upload that e holds. It returns nil if e is nil or holds something else.
func (e *entry) judgement() *gavelv1.UploadedResult {
	var j judgement
	out := &gavelv1.UploadedResult{}
	if e == nil || e.unwrap(&j) != nil || proto.Unmarshal(j.shown, out) != nil {
		return nil
	}
	return out
}

// Judged adds to each upload the verdict that a verified build has given since the upload was used, if any.
func (s uploads) Judged(ctx context.Context, all []*gavelv1.UploadedResult) error {
	var keys []string
	for _, u := range all {
		d, err := cas.ParseDigest(u.Action)
		if err != nil || len(u.Id) != len(build.ID{}) {
			return fmt.Errorf("the record of upload %x is damaged", u.Id)
		}
		keys = append(keys, keyOf(d, (*build.ID)(u.Id)))
	}
	if err := s.set.Fetch(ctx, keys...); err != nil {
		return err
	}
	for i, u := range all {
		if j, err := s.readJudgement(keys[i]); err != nil {
			return err
		} else if j != nil && u.Differs == "" {
			copyVerdict(u, j)
		}
	}
	return nil
}
