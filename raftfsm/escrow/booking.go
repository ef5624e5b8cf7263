package escrow

// Label says why money moved. Labels are not hashed or stored, because replaying the log recreates them.
type Label struct {
	Purpose   string
	Reference string   // free text from a person or a bank, or a pool's name
	Build     [32]byte // zero if the movement belongs to no build
}

// Booking is a movement with its label. Account statements are made from bookings.
type Booking struct {
	Movement
	Label
}

// Label attaches a label to the bookings of the last operation, which must have succeeded. If that
// operation was a Post, each payment keeps the Purpose that was given in its Part.
func (l *Ledger) Label(label Label) {
	for i := l.lastOperation; i < len(l.bookings); i++ {
		b := &l.bookings[i]
		own := b.Purpose
		b.Label = label
		if b.Kind == Posted {
			b.Purpose = own
		}
	}
}

// Bookings returns the operations since ResetTouched, in order.
func (l *Ledger) Bookings() []Booking { return l.bookings }

// Movements returns the Bookings without their labels.
func (l *Ledger) Movements() (all []Movement) {
	for i := range l.bookings {
		all = append(all, l.bookings[i].Movement)
	}
	return all
}

// addBookings records a completed operation in l.bookings. It appends one booking for each payment in parts, and
// then one for the movement `last`.
func (l *Ledger) addBookings(last Movement, parts ...Part) {
	l.lastOperation = len(l.bookings)
	for _, p := range parts {
		l.bookings = append(l.bookings, Booking{Movement{ID: last.ID, Kind: Posted, From: last.From, To: p.To, Amount: p.Amount}, Label{Purpose: p.Purpose}})
	}
	l.bookings = append(l.bookings, Booking{Movement: last})
}
