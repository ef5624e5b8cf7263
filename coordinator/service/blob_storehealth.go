package service

// StoreHealth reports whether the coordinators' blob stores are working.
type StoreHealth interface {
	// Trouble returns why this coordinator's store does not work, or nil.
	Trouble() error
	// Outage returns an error if too few stores work for builds to continue.
	Outage() error
}

// aboutStore calls ask on the stores and returns the error's text, or "" if
// there is no error.
func (s *Server) aboutStore(ask func(StoreHealth) error) string {
	if s.Stores != nil {
		if err := ask(s.Stores); err != nil {
			return err.Error()
		}
	}
	return ""
}
