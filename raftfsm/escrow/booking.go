package escrow

// Label says why money moved. No hash and no record has labels: a replay makes them again.
type Label struct {
	Purpose   string
	Reference string   // a person's or a bank's own text, or a pool's name
	Build     [32]byte // zero outside builds
}

// Booking is a movement with its label, for statements.
type Booking struct {
	Movement
	Label
}

// Label labels the last operation, which must have succeeded. The parts of a post keep their own purposes.
func (l *Ledger) Label(label Label) {
	for i := l.lastOperation; i < len(l.bookings); i++ {
		b := &l.bookings[i]
		own := b.Purpose
		if b.Label = label; b.Kind == Posted {
			b.Purpose = own
		}
	}
}

// Bookings are the operations since ResetTouched, in order.
func (l *Ledger) Bookings() []Booking { return l.bookings }

// Movements are Bookings without their labels.
func (l *Ledger) Movements() (all []Movement) {
	for i := range l.bookings {
		all = append(all, l.bookings[i].Movement)
	}
	return all
}

// note journals an operation that was carried out: the parts that it posted, if any, and its last movement.
func (l *Ledger) note(last Movement, parts ...Part) {
	l.lastOperation = len(l.bookings)
	for _, p := range parts {
		l.bookings = append(l.bookings, Booking{Movement{ID: last.ID, Kind: Posted, From: last.From, To: p.To, Amount: p.Amount}, Label{Purpose: p.Purpose}})
	}
	l.bookings = append(l.bookings, Booking{Movement: last})
}
