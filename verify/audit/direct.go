package audit

// Outvoted is a worker whose direct answers were outvoted, by a verdict or by a refutation. It is no deviation:
// the log records it by the rules.
type Outvoted struct {
	Worker string `json:"worker"`
	Builds uint32 `json:"builds"` // since the admin last reinstated it
	Last   string `json:"last_build"`
}

// outvoted lists such workers, as the replay has left them.
func (a *auditor) outvoted() (out []Outvoted) {
	s := a.replay.State()
	for _, w := range s.Workers() {
		if n, last := s.OutvotedShifts(w.ID); n > 0 {
			out = append(out, Outvoted{Worker: shown(w.Name), Builds: n, Last: hexOf(last)})
		}
	}
	return out
}
