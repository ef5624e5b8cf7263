// Package direct gets direct answers: it has an idle worker of a private pool run a short action at once, without
// Raft, and takes the worker's signed result. The pipeline records the answer, and submits the action afterwards with
// that worker as its builder. A worker whose answer was refuted is not asked again for a day.
package direct
