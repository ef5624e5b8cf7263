// Package transcript checks one build from its transcript alone: identity and certificate, terms, eligible workers and stake, every draw, the
// auction, the seats, the verdict, and each transfer.
//
// It is a second, simple implementation of docs/spec/PROTOCOL.md. Its purpose is to find mistakes in the state machine, so it never calls the state
// machine's rules. The two share only the record's codec and hashes, the table of rule versions, the random stream of a draw, and the beacon's
// verification.
//
// The package needs no farm, clock or network. No input makes it panic, and it accepts only values that it has recomputed. A violation names the
// record's field, with the required and the recorded value. Every report also lists the facts that one build's record cannot show, such as which
// workers were absent.
package transcript
