package raftfsm

import (
	"slices"

	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// platforms holds the admin's settings that say how the farm interprets the platform properties in
// clients' actions.
type platforms struct {
	*basis
	settings build.Platforms
}

// Platforms returns the admin's platform settings. Callers may keep the result, because the Rows slice is
// never modified in place.
func (s *State) Platforms() build.Platforms { return s.platforms.current() }

func (ps *platforms) current() build.Platforms { return ps.settings }

// applyPlatforms applies the commands that change the platform settings. `known` is false for other commands,
// and for all commands before RulePlatforms.
func (s *State) applyPlatforms(m *build.Command) (out build.Outcome, known bool) {
	switch {
	case !s.Rules().Has(build.RulePlatforms) || m.Type != build.TypePlatformRow && m.Type != build.TypePlatformLimits:
		return out, false
	case m.Sender != s.adminID():
		return build.Refuse(build.CodeNotAllowed, "only the admin may change the platform table"), true
	case m.Type == build.TypePlatformLimits:
		return decoded(m, s.platforms.setLimits), true
	}
	return decoded(m, func(p *build.ChangePlatformRow) build.Outcome {
		if r := &p.Row; !p.Remove && r.Means == build.MeansPool && r.To != "" {
			if _, ok := s.markets.pool(r.To); !ok {
				return build.Refuse(build.CodeRefused, "there is no pool %q: gavel pool list shows the pools", r.To)
			}
		}
		return s.platforms.changeRow(p)
	}), true
}

func (ps *platforms) changeRow(m *build.ChangePlatformRow) build.Outcome {
	rows := slices.Clone(ps.settings.Rows)
	at := slices.IndexFunc(rows, func(r build.PlatformRow) bool { return r.Same(&m.Row) })
	switch err := m.Row.Validate(); {
	case m.Remove && at < 0:
		return build.Refuse(build.CodeRefused, "the admin has set no such row: gavel platform list shows the rows. A default cannot be removed, but gavel platform set can replace a default")
	case m.Remove:
		rows = slices.Delete(rows, at, at+1)
	case err != nil:
		return build.Refuse(build.CodeMalformed, "%v", err)
	case m.Row.Means == build.MeansKind && m.Row.To != "" && !ValidName(m.Row.To):
		return build.Refuse(build.CodeMalformed, `a kind must have 1 to 64 letters, digits, ".", "_" or "-"`)
	case at >= 0:
		rows[at] = m.Row
	case len(rows) >= build.MaxPlatformRows:
		return build.Refuse(build.CodeRefused, "the table has %d rows, which is the limit: remove one with gavel platform unset, or match several properties with a *", len(rows))
	default:
		rows = append(rows, m.Row)
	}
	ps.settings.Rows = rows
	ps.touch(kindPlatforms, ID{})
	return build.Outcome{}
}

func (ps *platforms) setLimits(l *build.PlatformLimits) build.Outcome {
	if err := l.Validate(); err != nil {
		return build.Refuse(build.CodeMalformed, "%v", err)
	}
	ps.settings.Limits = *l
	ps.touch(kindPlatforms, ID{})
	return build.Outcome{}
}

// record returns the settings for the state hash. It returns nil if nothing is set, so that farms under
// older rules, which have no such settings, keep their state hash.
func (ps *platforms) record() wire.Record {
	if len(ps.settings.Rows) == 0 && ps.settings.Limits == (build.PlatformLimits{}) {
		return nil
	}
	return &ps.settings
}

func (ps *platforms) codeAll(c *wire.Coder) { ps.settings.Code(c) }

func (ps *platforms) rebuild() { ps.touch(kindPlatforms, ID{}) }
