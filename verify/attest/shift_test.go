package attest_test

import (
	"errors"
	"testing"

	"gavel/verify/attest"
)

func TestEndsMustFitTheSubjects(t *testing.T) {
	const ends = "0000 exited 1\n0001 exited 0\n"
	for what, change := range map[string]func(*attest.Summary){
		"":                    func(*attest.Summary) {},
		"other ends":          func(s *attest.Summary) { s.Ends = "0000 exited 0\n0001 exited 0\n" },
		"a failed row's file": func(s *attest.Summary) { s.Subjects[1].Name = "outputs/0000/a" },
		"a file of no row":    func(s *attest.Summary) { s.Subjects[1].Name = "outputs/0002/a" },
		"no shift":            func(s *attest.Summary) { s.Subjects[1].Name = "z" },
	} {
		s := sampleSummary()
		s.Ends, s.Subjects = ends, []attest.Subject{{Name: "ends", SHA256: sum(ends)}, {Name: "outputs/0001/a", SHA256: sum("a")}}
		change(s)
		raw, err := s.Statement()
		if what != "" {
			if !errors.Is(err, attest.ErrSummary) {
				t.Errorf("%s: got %v", what, err)
			}
		} else if read, err := attest.ParseSummary(raw); err != nil || read.Ends != ends {
			t.Errorf("read again: %+v, %v", read, err)
		}
	}
}
