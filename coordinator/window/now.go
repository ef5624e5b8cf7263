package window

import gavelv1 "gavel/api/gavel/v1"

func (w *Window) now(v *visit) (*view, error) {
	list, err := w.Farm.ListBuilds(v.Context(), &gavelv1.ListBuildsRequest{})
	return &view{Template: "now", Title: "Now", Tab: "Now", Live: true, Data: list}, err
}
