// Package remote opens blob stores that another service runs: an S3 bucket, or the CAS of a
// REAPI server. It never trusts the service: every blob is checked against its digest on its way
// in and out. A service that fails is reported by its name, and never as a missing blob.
package remote
