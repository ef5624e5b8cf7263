package invitation

import (
	"errors"
	"fmt"
	"strings"

	"gavel/raftfsm/escrow"
)

// StripCommand returns the invitation from a line that gavel cluster invite printed, without the join command before it.
func StripCommand(line string) string {
	line = strings.TrimSpace(line)
	for _, command := range []string{"gavel worker join", "gavel cluster join", UpCommand} {
		line = strings.TrimPrefix(line, command)
	}
	return line
}

// UpCommand begins the lines that gavel up --machines prints.
const UpCommand = "gavel up --join"

// ParseLine reads the invitations for one machine, with or without a join command before them. A machine with a
// coordinator and a worker has two, with a comma between them. The result for a role without an invitation is nil.
func ParseLine(line string) (coordinator, worker *Invitation, err error) {
	for text := range strings.SplitSeq(StripCommand(line), ",") {
		v, err := ParseAnyRole(StripCommand(text))
		if err != nil {
			return nil, nil, err
		}
		own := &coordinator
		if v.Role == escrow.Worker {
			own = &worker
		}
		if *own != nil {
			return nil, nil, fmt.Errorf("the line has two invitations for a %v: give each machine one line", v.Role)
		}
		*own = v
	}
	if coordinator != nil && worker != nil && coordinator.Cluster != worker.Cluster {
		return nil, nil, errors.New("the two invitations are for different farms")
	}
	return coordinator, worker, nil
}

// ParseAnyRole is like Parse, for an invitation of a worker or a coordinator.
func ParseAnyRole(text string) (*Invitation, error) {
	v, err := Parse(text, escrow.Worker)
	if err != nil && !errors.Is(err, ErrMistyped) {
		return Parse(text, escrow.Coordinator)
	}
	return v, err
}
