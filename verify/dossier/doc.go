// Package dossier checks a dossier offline. A dossier is one attestation bundle and the evidence saved with it: the log's proof
// and checkpoint, the cluster's summary, the workers' provenances, the transcript and the status list. A check as of a past
// date uses the times in the statements, the checkpoint and the status list.
// A report has separate lists of proven, claimed and unproven facts. A dossier fails if any part contradicts another part or
// breaks a rule. A missing part is not a failure, but the report names it.
package dossier
