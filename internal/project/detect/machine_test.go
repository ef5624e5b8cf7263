package detect_test

import (
	"testing"

	"gavel/internal/project/detect"
)

// Each tool that builds would not find, or only in a version that is too old, is named.
func TestOnMachine(t *testing.T) {
	p := &detect.Project{Tools: []detect.Tool{{Program: "sh"}, {Program: "no-such-program"}, {Program: "go", Version: "1.26"}, {Program: "go", Version: "99.1"}}}
	lacking := p.OnMachine(t.Context())
	if len(lacking) != 2 || lacking[0].Program != "no-such-program" || lacking[1].Version != "99.1" || lacking[1].Has == "" {
		t.Errorf("the machine lacks %+v", lacking)
	}
}
