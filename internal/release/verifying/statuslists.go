package verifying

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"gavel/api/words"
	"gavel/internal/proof/check"
	"gavel/internal/proof/statusfile"
	"gavel/internal/release/recipe"
	"gavel/raftfsm/build"
	"gavel/verify/evidence"
	"gavel/verify/tlog"
)

const (
	fetchPatience = 30 * time.Second
	// recent is the age up to which a status list counts as current. A farm signs a list each minute. The rest of the
	// allowance is for the user's clock, which may be wrong by a few minutes.
	recent = 15 * time.Minute
)

// ErrOffline says that an online check could not get a recent status list.
var ErrOffline = errors.New("nothing was verified, because it is unknown whether the farm has since withdrawn a result")

type statusLists struct {
	online bool
	all    []statusList
}

type statusList struct {
	name          string // the list's path or URL
	raw           []byte
	fetched, used bool
}

// isFrom reports whether a status list claims to be from the given farm. The signatures are checked later.
func (l *statusList) isFrom(farm build.ID) bool {
	f, err := statusfile.Split(l.raw)
	return err == nil && f.Says.Origin == evidence.StatusOrigin(tlog.Origin(farm))
}

// SortAddresses separates URLs from file paths in r.Status and r.MoreStatus: URLs move to r.Logs, and paths to r.MoreStatus. A URL is an error unless
// r.Online is set.
func (r *Request) SortAddresses() error {
	paths := append([]string{r.Status}, r.MoreStatus...)
	r.Status, r.MoreStatus = "", nil
	for _, path := range paths {
		if strings.HasPrefix(path, "https://") || strings.HasPrefix(path, "http://") {
			r.Logs = append(r.Logs, path)
		} else if path != "" {
			r.MoreStatus = append(r.MoreStatus, path)
		}
	}
	if len(r.Logs) > 0 && !r.Online {
		return errors.New("--status names a URL, but the check is offline: add --online")
	}
	return nil
}

// statusLists returns the status lists that the user names. `read` holds the contents of the request's status files.
func (r *Request) statusLists(ctx context.Context, read [][]byte) (*statusLists, error) {
	s, paths := &statusLists{online: r.Online}, append([]string{r.Status}, r.MoreStatus...)
	for i, raw := range read {
		s.all = append(s.all, statusList{name: paths[len(paths)-len(read)+i], raw: raw})
	}
	for _, address := range r.Logs {
		if err := s.fetch(ctx, address); err != nil {
			return nil, err
		}
	}
	return s, nil
}

func (s *statusLists) fetch(ctx context.Context, log string) error {
	bounded, stop := context.WithTimeout(ctx, fetchPatience)
	defer stop()
	raw, err := tlog.HTTPSource(strings.TrimSuffix(log, "/"+evidence.StatusPath), nil).Read(bounded, evidence.StatusPath, evidence.MaxStatusBytes)
	if ctx.Err() != nil {
		return ctx.Err()
	} else if err != nil {
		return fmt.Errorf("%w: %v. Name another address of the farm's log with --status URL, or run without --online", ErrOffline, err)
	}
	s.all = append(s.all, statusList{name: log, raw: raw, fetched: true})
	return nil
}

// listsOf returns a farm's status lists, and marks them as used. In an online check, if no list of that farm has been fetched
// yet, it first fetches one from the log address in the commit.
func (s *statusLists) listsOf(ctx context.Context, c *recipe.Commit, farm build.ID) (lists [][]byte, _ error) {
	if s.online && !slices.ContainsFunc(s.all, func(l statusList) bool { return l.fetched && l.isFrom(farm) }) {
		if farm != c.Farm || c.Log == "" {
			return nil, fmt.Errorf("%w: the commit names no log of the farm %.6x, and no --status URL serves that farm's status list. Ask the project for the log's address", ErrOffline, farm)
		} else if err := s.fetch(ctx, c.Log); err != nil {
			return nil, err
		} else if !s.all[len(s.all)-1].isFrom(farm) {
			return nil, fmt.Errorf("%w: %s has no status list of the farm %.6x. Name another address of its log with --status URL", ErrOffline, c.Log, farm)
		}
	}
	for i := range s.all {
		if l := &s.all[i]; l.isFrom(farm) {
			l.used, lists = true, append(lists, l.raw)
		}
	}
	return lists, nil
}

// checkAge checks the age, at `now`, of the status list that report r was verified with. If the list is old or undated, an offline check adds a
// note to `shown`, the report that the user sees. An online check returns an error instead, because anybody can serve an old copy.
func (s *statusLists) checkAge(r, shown *check.Report, c *recipe.Commit, now time.Time) error {
	if !r.Verified() || !shown.Verified() {
		return nil
	} else if today := time.Now(); now.After(today) { // --as-of sets `now` to the end of a day, which may be in the future
		now = today
	}
	list, old := fmt.Sprintf("the list of withdrawals and revoked keys of the farm %.12s", r.Farm.Cluster), now.Sub(r.Log.StatusAt)
	how := "Give a recent list with --status FILE"
	switch {
	case r.Log.StatusAt.IsZero() && s.online:
		return fmt.Errorf("%w: %s has no date, so it may be an old copy", ErrOffline, list)
	case r.Log.StatusAt.IsZero():
		shown.Release.Notes = append(shown.Release.Notes, list+" has no date, so it may be old")
	case old <= recent:
	case s.online:
		return fmt.Errorf("%w: %s is %s old, but a running farm signs a new list each minute. The server has an old copy, or your clock is wrong", ErrOffline, list, roughly(old))
	default:
		if c.Log != "" && r.Farm.Cluster == fmt.Sprintf("%x", c.Farm) {
			how = "To fetch a recent list, add --online"
		}
		shown.Release.Notes = append(shown.Release.Notes, fmt.Sprintf("%s is %s old. %s", list, roughly(old), how))
	}
	return nil
}

func roughly(d time.Duration) string {
	const day = 24 * time.Hour
	switch {
	case d >= 2*day:
		return words.Count(int(d/day), "day")
	case d >= 2*time.Hour:
		return words.Count(int(d/time.Hour), "hour")
	}
	return words.Count(int(d/time.Minute), "minute")
}

// refuseUnused adds a failure for each status list that belongs to none of the checked farms. Ignoring the list would
// mislead the user, who expects it to be applied.
func (s *statusLists) refuseUnused(r *check.Report) {
	for _, l := range s.all {
		if !l.used {
			r.Failures = append(r.Failures, fmt.Sprintf("%s is not a status list of a farm that this check covers", l.name))
		}
	}
}
