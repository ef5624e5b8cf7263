// Package transcript checks one build by its transcript alone: identity and certificate, terms,
// eligible set and stake, every draw, the auction, the seats, the verdict, and each transfer. It
// is a second, simple implementation of docs/spec/PROTOCOL.md, to find mistakes in the first. It never
// calls the state machine's own rules; it shares only the record's codec, its hashes, the table
// that says which version has which rule, the stream of a draw and the beacon's verification.
// It never asks the farm, a clock or a network. No input
// makes it panic, and it accepts nothing that it has not recomputed. It names a difference by the
// record's field, with the required and the recorded value. Every report lists what one build's
// record cannot show, such as who was away and what others bid at the same time.
package transcript
