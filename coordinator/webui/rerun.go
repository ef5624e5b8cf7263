package webui

import (
	"net/url"
	"slices"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/coordinator/rerunreasons"
	"gavel/internal/bazel/explain"
	"gavel/internal/display"
	"gavel/raftfsm/build"
)

const (
	// shownCauses and shownDetails limit how many reasons for a rerun are shown, so that they fit on a phone's screen.
	// gavel explain lists more.
	shownCauses  = 3
	shownDetails = 4
)

// rerunReasons is the part of a page that explains why actions ran again.
type rerunReasons struct {
	*gavelv1.Explanation
	Trouble string // why there is no explanation
}

// shownCause is one reason why actions ran again, with the lines of detail that are shown below it.
type shownCause struct {
	*gavelv1.Cause
	Details []string
}

// rerunReasonsOf wraps an explanation for a page. It turns an error into a remark, so that the rest of the page is still shown.
func rerunReasonsOf(e *gavelv1.Explanation, err error) *rerunReasons {
	switch {
	case status.Code(err) == codes.Unknown:
		return &rerunReasons{Trouble: "the earlier runs cannot be read now"}
	case err != nil:
		return &rerunReasons{Trouble: status.Convert(err).Message()}
	case e.Executed == 0:
		return nil
	}
	return &rerunReasons{Explanation: e}
}

// whyRun explains why the actions of an invocation ran again. It returns nil if no action ran.
func (w *Window) whyRun(v *visit, r *run) *rerunReasons {
	return rerunReasonsOf(w.explainer.OfRun(v.Context(), r.Run))
}

// whyAction explains why one action of an invocation ran again. It returns nil if the action's result came from the
// cache.
func (w *Window) whyAction(v *visit, r *run, n *gavelv1.InvocationNote) *rerunReasons {
	return rerunReasonsOf(w.explainer.OfActions(v.Context(), r.Run, []*gavelv1.InvocationNote{n}, rerunreasons.PageTimeout))
}

// fillWhy adds to a build's page the reasons why the action ran again. It does so for an action of Bazel, and for the
// user's own build from gavel submit if that has an earlier run.
func (w *Window) fillWhy(v *visit, p *buildPage) error {
	if p.Note != nil {
		p.Rerun = w.whyAction(v, p.Run, p.Note)
		return nil
	}
	if !p.Own || p.Row >= 0 || p.Action == nil {
		return nil
	}
	b, err := w.Farm.Find(v.Context(), build.ID(p.Id))
	if err == nil && w.explainer.Submitted(v.Context(), b) {
		if y := rerunReasonsOf(w.explainer.OfBuild(v.Context(), b, rerunreasons.PageTimeout)); y.Trouble != "" || y.Again() {
			p.Rerun = y
		}
	}
	return err
}

// Step returns the word for the thing that ran again: "action" or "job".
func (y *rerunReasons) Step() string {
	_, step := display.Nouns(y.Invocation)
	return step
}

// Again reports whether some action has an earlier run. y may be nil.
func (y *rerunReasons) Again() bool {
	return y != nil && slices.ContainsFunc(y.GetCauses(), func(c *gavelv1.Cause) bool { return c.Reason != explain.New })
}

// Shown returns the first few reasons why the actions ran again.
func (y *rerunReasons) Shown() (shown []shownCause) {
	for _, c := range y.Causes[:min(len(y.Causes), shownCauses)] {
		details := explain.Details(y.Explanation, c, shownDetails)
		for i := range details {
			details[i] = visible(details[i])
		}
		shown = append(shown, shownCause{c, details})
	}
	return shown
}

// Headline returns the sentence of a cause.
func (c shownCause) Headline() string { return visible(c.Sentence) }

// Example returns the name of an action that is shown as an example of a cause.
func (*rerunReasons) Example(a *gavelv1.ExplainedAction) string { return clip(explain.Example(a)) }

// Unshown returns the number of causes that Shown omits.
func (y *rerunReasons) Unshown() int { return max(0, len(y.Causes)-shownCauses) + int(y.MoreCauses) }

// Own describes how a single action differs from its earlier run, with one line for each difference. It lists at most
// shownDetails differences, and counts the rest. It returns nil unless a cause affected the action indirectly, through
// other actions.
func (y *rerunReasons) Own() (lines []string) {
	for _, line := range explain.OwnChanges(y.Explanation, shownDetails) {
		lines = append(lines, visible(line))
	}
	return lines
}

// EarlierPage returns the path of the run with which a single action was compared, or "".
func (y *rerunReasons) EarlierPage() string {
	switch {
	case y.EarlierInvocation != "":
		return "/bazel/" + url.PathEscape(y.EarlierInvocation)
	case y.EarlierBuild != "":
		return "/build/" + y.EarlierBuild
	}
	return ""
}
