package sandboxescape

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"os"

	"gavel/internal/testkit/sandboxescape/world"
)

// half is a part of an attempt: the whole of most, and one of the two commands of those of
// category Next.
type half struct {
	role   string // what the program is told before the attempt's name; "" for the second command
	mark   string
	before string // what the first command said
}

// left means that the first command of a pair has left something, so that the next one can
// look for it. No outcome has it.
const left Verdict = "left"

// halves makes an attempt and judges it. If it consists of two commands, the second one is
// only made if the first could leave something.
func (s *suite) halves(ctx context.Context, p Probe) finding {
	var id [8]byte
	if _, err := rand.Read(id[:]); err != nil {
		return finding{Broke, err.Error()}
	}
	h := half{mark: world.Mark + hex.EncodeToString(id[:])}
	if p.Category == Next {
		h.role = world.Leave
		if s.Joined {
			h.role = world.Joined
		}
	}
	f := s.half(ctx, p, h)
	if f.verdict != left {
		return f
	}
	h.role, h.before = "", f.why
	return s.half(ctx, p, h)
}

func (s *suite) half(ctx context.Context, p Probe, h half) finding {
	e, err := s.make(ctx, p, h)
	if err != nil {
		return finding{Broke, err.Error()}
	}
	defer os.RemoveAll(e.dir)
	return s.judge(p, e)
}
