package attack

import (
	"fmt"
	"strings"

	"gavel/raftfsm/build"
)

// note adds a sentence to the narration of a play. It does nothing if p.say is nil.
func (p *play) note(format string, args ...any) {
	if p.say != nil {
		p.say(p.state.Now(), fmt.Sprintf(format, args...))
	}
}

// nameOf returns a readable name of an account, for the narration.
func (p *play) nameOf(id build.ID) string {
	if i, ok := p.byID[id]; ok {
		name := fmt.Sprintf("worker %d", i+1)
		if p.workers[i].ours {
			return "colluding " + name
		}
		return name
	}
	if id == p.ours {
		return "the coalition"
	}
	return "an honest requester"
}

// narrate adds a build's new state to the story.
func (p *play) narrate(b *build.Build, j *job) {
	if p.say == nil || j.contest || b.State == j.told {
		return
	}
	j.told = b.State
	switch {
	case b.State == build.Awarded:
		p.note("build %d goes to %s, for a stake of %s credits", j.number, p.nameOf(b.Builder().Worker), b.Stake)
	case b.State == build.Drawn:
		var names []string
		for _, a := range b.Round(build.RoundFirst)[1:] {
			names = append(names, p.nameOf(a.Worker))
		}
		p.note("%s validate build %d", strings.Join(names, " and "), j.number)
	case b.State == build.Recheck || b.State == build.Panel:
		p.note("the results of build %d differ: %v", j.number, b.State)
	}
}

// narrateEnd adds to the narration how each build ended.
func (p *play) narrateEnd() {
	if p.say == nil {
		return
	}
	for _, j := range p.inOrder() {
		b, ok := p.state.Build(j.id)
		if !ok {
			continue
		}
		text := fmt.Sprintf("build %d ends %v", j.number, b.Verdict)
		if b.Delivers && b.Delivered == forgedDigest {
			text += ", with the forged result"
		}
		for i := range b.Attempts {
			if a := &b.Attempts[i]; a.Slashed {
				text += fmt.Sprintf("; %s loses its stake of %s credits", p.nameOf(a.Worker), b.Stake)
			}
		}
		p.say(max(b.VerdictAt, b.SubmittedAt), text)
	}
}
