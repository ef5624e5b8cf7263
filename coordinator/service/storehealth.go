package service

// StoreHealth says whether stores work.
type StoreHealth interface {
	// Trouble returns why this coordinator's store does not work, or nil.
	Trouble() error
	// Outage returns why too few stores work for builds to go on, or nil.
	Outage() error
}

// aboutStore returns the answer to a question as a sentence, which is empty if all is well.
func (s *Server) aboutStore(ask func(StoreHealth) error) string {
	if s.Stores != nil {
		if err := ask(s.Stores); err != nil {
			return err.Error()
		}
	}
	return ""
}
