package webui

import (
	"encoding/hex"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/api"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/base/lazyregexp"
	"gavel/internal/base/shortid"
	"gavel/raftfsm/build"
)

// shortID matches a short build id, the prefix that commands accept and pages show.
var shortID = lazyregexp.New(`^[0-9a-f]{8,63}$`)

// movedError is an error that redirects the user to the path that it holds.
type movedError string

// Error implements error.
func (m movedError) Error() string { return "the page is at " + string(m) }

// buildID parses the {id} in the request's path. For a short id it returns a redirect to the same URL with the full id.
// The redirect is needed because a browser may be logged in with several accounts, and the account for a request is
// chosen by the full id in its path.
func (w *Window) buildID(v *visit) (build.ID, error) {
	digits := strings.ToLower(v.PathValue("id"))
	if id, whole := shortid.Whole(digits); whole {
		return id, nil
	}
	if !shortID.MatchString(digits) {
		return build.ID{}, status.Error(codes.InvalidArgument, "a build's id must have 8 to 64 hexadecimal digits")
	}
	return build.ID{}, w.completeID(v, digits)
}

// completeID returns a redirect (a movedError) to the full id if exactly one build's id begins with these digits.
// Otherwise it returns an error for the user.
func (w *Window) completeID(v *visit, digits string) (err error) {
	var underWay []*gavelv1.Build
	if v.Reader.Name != "" || !w.isPrivate() { // others may know only the log
		if underWay, _, err = w.Farm.UnderWay(v.Context(), api.MaxListedBuilds); err != nil {
			return err
		}
	}
	ids, err := w.Farm.SettledIDs(digits, 2)
	if err != nil {
		return err
	}
	for _, b := range underWay {
		if id := build.ID(b.Id); strings.HasPrefix(hex.EncodeToString(b.Id), digits) && !slices.Contains(ids, id) {
			ids = append(ids, id)
		}
	}
	switch len(ids) {
	case 0:
		return status.Errorf(codes.NotFound, "no listed build has an id that begins with %s: give all 64 digits", digits)
	case 1:
		to := url.URL{Path: fmt.Sprintf("/build/%x%s", ids[0], strings.TrimPrefix(v.URL.Path, "/build/"+v.PathValue("id"))), RawQuery: v.URL.RawQuery}
		return movedError(to.String())
	}
	return status.Errorf(codes.InvalidArgument, "the ids of several builds begin with %s: give more digits", digits)
}
