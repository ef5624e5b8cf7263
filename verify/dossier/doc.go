// Package dossier checks a dossier: one attestation bundle and the files saved beside it. These files are the log's
// proof and checkpoint, the cluster's summary, the workers' provenances, the transcript and the status list. The
// package never uses a farm or a network, and only the log decides whether a fact was true at a given date. A report
// has separate lists of proven, claimed and unproven facts. A dossier fails if any part contradicts another part or a
// rule. A missing part is not a failure, but the report names it.
package dossier
