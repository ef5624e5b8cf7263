package window

import (
	"net/url"
	"slices"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/coordinator/internal/explainer"
	"gavel/internal/protocol/explain"
	"gavel/raftfsm/build"
)

const (
	// shownCauses and shownDetails keep the reasons on a phone's first screen. gavel explain lists more.
	shownCauses  = 3
	shownDetails = 4
)

// why says on a page why its actions ran again.
type why struct {
	*gavelv1.Explanation
	Trouble string // why there is no explanation
}

// shownCause is a cause with the lines below its sentence.
type shownCause struct {
	*gavelv1.Cause
	Details []string
}

// whyOf turns an error into a remark, so that the rest of the page is still shown.
func whyOf(e *gavelv1.Explanation, err error) *why {
	switch {
	case status.Code(err) == codes.Unknown:
		return &why{Trouble: "the earlier runs cannot be read now"}
	case err != nil:
		return &why{Trouble: status.Convert(err).Message()}
	case e.Executed == 0:
		return nil
	}
	return &why{Explanation: e}
}

// whyRun explains an invocation. It returns nil if no action ran.
func (w *Window) whyRun(v *visit, r *run) *why {
	return whyOf(w.explainer.OfRun(v.Context(), r.Run))
}

// whyAction explains one action of an invocation. It returns nil if the action came from the cache.
func (w *Window) whyAction(v *visit, r *run, n *gavelv1.InvocationNote) *why {
	return whyOf(w.explainer.OfActions(v.Context(), r.Run, []*gavelv1.InvocationNote{n}, explainer.PagePatience))
}

// fillWhy explains an action of Bazel, or the reader's own build of gavel submit if that has an earlier run.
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
		if y := whyOf(w.explainer.OfBuild(v.Context(), b, explainer.PagePatience)); y.Trouble != "" || y.Again() {
			p.Rerun = y
		}
	}
	return err
}

// Again reports whether some action has an earlier run. y may be nil.
func (y *why) Again() bool {
	return y != nil && slices.ContainsFunc(y.GetCauses(), func(c *gavelv1.Cause) bool { return c.Reason != explain.New })
}

// Shown returns the first causes.
func (y *why) Shown() (shown []shownCause) {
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

// Example names an action of a cause.
func (*why) Example(a *gavelv1.ExplainedAction) string { return clip(explain.Example(a)) }

// Unshown counts the other causes.
func (y *why) Unshown() int { return max(0, len(y.Causes)-shownCauses) + int(y.MoreCauses) }

// Own returns how a single action differs from its earlier run, if its causes do not say that.
func (y *why) Own() (lines []string) {
	for _, line := range explain.OwnChanges(y.Explanation, shownDetails) {
		lines = append(lines, visible(line))
	}
	return lines
}

// EarlierPage returns the path of the run with which a single action was compared, or "".
func (y *why) EarlierPage() string {
	switch {
	case y.EarlierInvocation != "":
		return "/bazel/" + url.PathEscape(y.EarlierInvocation)
	case y.EarlierBuild != "":
		return "/build/" + y.EarlierBuild
	}
	return ""
}
