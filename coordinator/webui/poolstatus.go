package webui

import (
	"strings"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/display"
)

// shownAbility is a pool's status for a page: whether the pool can build now, and why.
type shownAbility struct{ display.Ability }

func showAbilities(all []*gavelv1.PoolAbility) (shown []shownAbility) {
	for _, a := range all {
		shown = append(shown, shownAbility{display.AbilityOf(a)})
	}
	return shown
}

// Troubled reports whether an open pool cannot build now.
func (a shownAbility) Troubled() bool {
	return a.CanBuild == display.AbilityNo || a.CanBuild == display.Waits
}

// Tone returns the CSS class for the colour of the pool's status.
func (a shownAbility) Tone() string {
	return map[string]string{display.AbilityYes: "good", display.Waits: "warn", display.AbilityNo: "bad"}[a.CanBuild]
}

// Sentence returns a sentence that says whether the pool can build, and why.
func (a shownAbility) Sentence() string { return strings.ToUpper(a.Says[:1]) + a.Says[1:] + "." }

// Short returns the pool's status as a short text for a badge.
func (a shownAbility) Short() string {
	if len(a.Needs) > 0 {
		return "can build: needs " + strings.Join(a.Needs, ", ")
	}
	return map[string]string{display.AbilityYes: "can build", display.Waits: "builds wait", display.AbilityNo: "cannot build", display.Closed: "closed"}[a.CanBuild]
}
