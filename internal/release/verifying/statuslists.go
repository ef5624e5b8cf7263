package verifying

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"gavel/internal/display/words"
	"gavel/internal/proof/check"
	"gavel/internal/proof/statusfile"
	"gavel/internal/release/recipe"
	"gavel/raftfsm/build"
	"gavel/verify/logleaves"
	"gavel/verify/tlog"
)

const (
	// fetchTimeout limits the wait for a status list that the user has asked for, and askTimeout that for any other.
	fetchTimeout = 30 * time.Second
	askTimeout   = 2 * time.Second
	// recent is the age up to which a status list counts as current. A farm signs a list each minute. The rest of the
	// allowance is for the user's clock, which may be wrong by a few minutes.
	recent = 15 * time.Minute
)

// ErrOffline says that an online check could not get a recent status list.
var ErrOffline = errors.New("nothing was verified, because it is unknown whether the farm has since withdrawn a result")

type statusLists struct {
	online, offline bool
	unanswered      bool // the commit's log was asked, and has given no list
	all             []statusList
}

type statusList struct {
	name          string // the list's path or URL
	raw           []byte
	fetched, used bool
}

// isFrom reports whether a status list claims to be from the given farm. The signatures are checked later.
func (l *statusList) isFrom(farm build.ID) bool {
	f, err := statusfile.Split(l.raw)
	return err == nil && f.Says.Origin == logleaves.StatusOrigin(tlog.Origin(farm))
}

// SortAddresses separates URLs from file paths in r.Status and r.MoreStatus: URLs move to r.Logs, and paths to r.MoreStatus. A URL is an error if
// r.Offline is set.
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
	if len(r.Logs) > 0 && r.Offline {
		return errors.New("--status names a URL, but the check is offline: leave --online=false out")
	}
	return nil
}

// statusLists returns the status lists that the user names. `read` holds the contents of the request's status files.
func (r *Request) statusLists(ctx context.Context, read [][]byte) (*statusLists, error) {
	s, paths := &statusLists{online: r.Online || len(r.Logs) > 0, offline: r.Offline}, append([]string{r.Status}, r.MoreStatus...)
	for i, raw := range read {
		s.all = append(s.all, statusList{name: paths[len(paths)-len(read)+i], raw: raw})
	}
	for _, address := range r.Logs {
		l, err := fetchList(ctx, address, fetchTimeout)
		if err != nil {
			return nil, cmp.Or(ctx.Err(), fmt.Errorf("%w: %v. Name another address of the farm's log with --status URL", ErrOffline, err))
		}
		s.all = append(s.all, l)
	}
	return s, nil
}

func fetchList(ctx context.Context, log string, timeout time.Duration) (statusList, error) {
	ctx, stop := context.WithTimeout(ctx, timeout)
	defer stop()
	raw, err := tlog.HTTPSource(strings.TrimSuffix(log, "/"+logleaves.StatusPath), nil).Read(ctx, logleaves.StatusPath, logleaves.MaxStatusBytes)
	return statusList{name: log, raw: raw, fetched: true}, err
}

// askCommitsLog fetches a farm's status list from the log that the commit names.
func (s *statusLists) askCommitsLog(ctx context.Context, c *recipe.Commit, farm build.ID) error {
	if farm != c.Farm || c.Log == "" {
		return fmt.Errorf("the commit names no log of the farm %.6x", farm)
	}
	timeout := askTimeout
	if s.online {
		timeout = fetchTimeout
	}
	l, err := fetchList(ctx, c.Log, timeout)
	switch {
	case err != nil:
		return err
	case !l.isFrom(farm):
		return fmt.Errorf("%s has no status list of the farm %.6x", c.Log, farm)
	}
	s.all = append(s.all, l)
	return nil
}

// listsOf returns a farm's status lists, and marks them as used. If no list of that farm has been fetched yet, it first
// asks the log that the commit names. Only an online check needs an answer.
func (s *statusLists) listsOf(ctx context.Context, c *recipe.Commit, farm build.ID) (lists [][]byte, _ error) {
	if !s.offline && !slices.ContainsFunc(s.all, func(l statusList) bool { return l.fetched && l.isFrom(farm) }) {
		switch err := s.askCommitsLog(ctx, c, farm); {
		case ctx.Err() != nil:
			return nil, ctx.Err()
		case err != nil && s.online:
			return nil, fmt.Errorf("%w: %v. Name an address of the farm's log with --status URL, or run without --online", ErrOffline, err)
		case farm == c.Farm && c.Log != "":
			s.unanswered = err != nil
		}
	}
	for i := range s.all {
		if l := &s.all[i]; l.isFrom(farm) {
			l.used, lists = true, append(lists, l.raw)
		}
	}
	return lists, nil
}

// checkAge checks the age, at `now`, of the status list that report r was verified with. If the list is old or undated, a check that is not
// online adds a note to `shown`, the report that the user sees. An online check returns an error instead, because anybody can serve an old copy.
func (s *statusLists) checkAge(r, shown *check.Report, c *recipe.Commit, now time.Time) error {
	if !r.Genuine() || !shown.Genuine() {
		return nil
	} else if today := time.Now(); now.After(today) { // --as-of sets `now` to the end of a day, which may be in the future
		now = today
	}
	list, old := fmt.Sprintf("the list of withdrawals and revoked keys of the farm %.12s", r.Farm.Cluster), now.Sub(r.Log.StatusAt)
	how := "Give a recent list with --status FILE"
	if s.unanswered {
		known := "as far as the proof has them"
		if !r.Log.StatusAt.IsZero() {
			known = "only up to " + r.Log.StatusAt.Format(time.RFC3339)
		}
		shown.Release.Notes = append(shown.Release.Notes, fmt.Sprintf("the farm's log at %s gave no answer, so withdrawals and revoked keys are known %s", c.Log, known))
		s.unanswered = false
	}
	switch {
	case r.Log.StatusAt.IsZero() && s.online:
		return fmt.Errorf("%w: %s has no date, so it may be an old copy", ErrOffline, list)
	case r.Log.StatusAt.IsZero():
		shown.Release.Notes = append(shown.Release.Notes, list+" has no date, so it may be old")
	case old <= recent:
	case s.online:
		return fmt.Errorf("%w: %s is %s old, but a running farm signs a new list each minute. The server has an old copy, or your clock is wrong", ErrOffline, list, roughly(old))
	default:
		if s.offline && c.Log != "" && r.Farm.Cluster == fmt.Sprintf("%x", c.Farm) {
			how = "To fetch a recent list, leave --online=false out"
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
			r.Fail("%s is not a status list of a farm that this check covers", l.name)
		}
	}
}
