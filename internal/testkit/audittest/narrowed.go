package audittest

import "gavel/raftfsm/build"

// NewNarrowed is NewScripted with 24 operators in the priced pool, of which all but six are draining.
func NewNarrowed() (*World, error) {
	w, err := begin(Options{real: true, Bidders: 24}, 3)
	if err != nil {
		return nil, err
	}
	w.register()
	w.switchRules()
	for _, k := range w.workers[:18] {
		w.send(w.command(k.Party, build.TypeUpdate, &build.Update{Platforms: []string{build.PlatformHost}, Draining: true}))
	}
	return w, nil
}
