// Package attest writes and reads the signed statements about a build: the provenance of a builder or validator, and
// the cluster's verification summary (VSA). Both are in-toto statements in DSSE, raw or in a Sigstore bundle. The
// package also makes each statement's log entry, and checks one bundle against a file and a key. It never uses the
// farm, a network or a clock. A valid bundle proves only that a key's owner claimed something. Every Report lists the
// points that are not proven.
//
// The bytes of a statement, envelope, leaf or bundle depend only on their inputs. So every coordinator and auditor can
// derive the signed and logged bytes. Gavel's own statements are accepted only in this canonical form. Text that JSON
// cannot carry is refused, never replaced. 64-bit integers are decimal strings. cosign accepts the output of Assemble
// and AssembleLogged, and slsa-verifier accepts the output of Envelope.
//
// Sources: in-toto Attestation Framework v1 (Statement), SLSA v1.1 (provenance, verification
// summary), DSSE v1 (pre-authentication encoding), sigstore/protobuf-specs v0.5 (bundle v0.3,
// trusted root v0.1), Rekor 2's hashedrekord 0.0.2, C2SP signed-note, RFC 8785 (canonical JSON).
package attest
