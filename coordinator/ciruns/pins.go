package ciruns

import (
	"bytes"
	"context"
	"fmt"
	"slices"

	"gavel/cas"
	"gavel/raftfsm/build"
	"gavel/verify/attest"
)

// Pins binds each CI rule without a repository id to the id of its first job. Each fact about a pin is a small blob,
// which is true if the store has it. So pins are mirrored and backed up like the records of jobs.
type Pins struct {
	Kept cas.Store // as in Runs
}

// pin names the facts of one life of a rule. A rule that is removed and added again keeps its id, and begins its next life.
type pin struct {
	rule build.ID
	life int
}

// fact returns the blob of one fact. The store also keeps the file of a shift's exit statuses, whose bytes a worker chooses.
// So a fact is padded to a size that such a file cannot have.
func (p pin) fact(text string) []byte {
	line := fmt.Appendf(nil, "gavel ci-pin %x %d %s\n", p.rule, p.life, text)
	return append(line, make([]byte, attest.MaxEndsBytes)...)
}

func (p pin) pinned() []byte                      { return p.fact("pinned") }
func (p pin) pinnedTo(repositoryID string) []byte { return p.fact("repository " + repositoryID) }
func (p pin) removed() []byte                     { return p.fact("removed") }

// Accepts reports whether a rule is pinned to a repository id, or to none yet.
func (s Pins) Accepts(ctx context.Context, rule build.ID, repositoryID string) (bool, error) {
	_, pinned, same, err := s.read(ctx, rule, repositoryID)
	return err == nil && (!pinned || same), err
}

// Pin pins a rule to a repository id, unless the rule is pinned already.
func (s Pins) Pin(ctx context.Context, rule build.ID, repositoryID string) error {
	p, pinned, _, err := s.read(ctx, rule, repositoryID)
	if err != nil || pinned {
		return err
	}
	// The id comes first. In the other order, a crash would leave a rule that accepts no repository.
	if err := s.put(ctx, p.pinnedTo(repositoryID)); err != nil {
		return err
	}
	return s.put(ctx, p.pinned())
}

// Remove ends the pin of a rule that the admin has removed.
func (s Pins) Remove(ctx context.Context, rule build.ID) error {
	p, pinned, _, err := s.read(ctx, rule, "")
	if err != nil || !pinned {
		return err
	}
	return s.put(ctx, p.removed())
}

// read finds a rule's current life. It reports whether the rule is pinned, and whether it is pinned to repositoryID.
func (s Pins) read(ctx context.Context, rule build.ID, repositoryID string) (p pin, pinned, same bool, _ error) {
	for p.rule = rule; ; p.life++ {
		isRemoved, isPinned, isSame := cas.Of(p.removed()), cas.Of(p.pinned()), cas.Of(p.pinnedTo(repositoryID))
		missing, err := s.Kept.Missing(ctx, []cas.Digest{isRemoved, isPinned, isSame})
		if err != nil {
			return p, false, false, fmt.Errorf("reading the repository id of a CI rule: %w", err)
		}
		if slices.Contains(missing, isRemoved) {
			return p, !slices.Contains(missing, isPinned), !slices.Contains(missing, isSame), nil
		}
	}
}

func (s Pins) put(ctx context.Context, fact []byte) error {
	if err := s.Kept.Put(ctx, cas.Of(fact), bytes.NewReader(fact)); err != nil {
		return fmt.Errorf("storing the repository id of a CI rule: %w", err)
	}
	return nil
}
