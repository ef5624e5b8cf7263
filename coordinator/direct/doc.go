// Package direct gets direct answers: it has an idle worker of a private pool run a short action at once,
// without Raft, and takes the worker's signed result. api/execution gives that to the client and has the farm
// build the action afterwards. Each answer has a record on this coordinator's disk before the client gets it,
// so a crash loses none, and gavel confirm learns of those that did not hold. A worker whose answer was
// refuted is not asked again for a day.
package direct
