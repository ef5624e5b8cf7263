// Package raftfsm is the replicated state machine of a cluster. It applies commands in Raft log order, so
// every coordinator has the same accounts, workers, auctions, builds and balances. It has no side effects:
// coordinators and workers read their duties from the state, such as making a signature, decrypting an
// opening or running a build. After every entry the ledger is balanced, and every build and market can
// make progress. The state hash is equal on all replicas, and the cost of updating the hash depends only
// on the records that the entry changed.
//
// Package build has the rules for one build, and this package holds the state that builds share. The four central rules are in
// the subpackages: auction/vickrey.go, draw/validators.go, build/verdict.go and build/settle.go.
//
// A file's name begins with the stage that it serves. These are the stages, in the order of a build's life:
//
//	submit   submit.go                a build is accepted, or an earlier result answers it
//	         submit_cache.go          the results that later builds can reuse
//	         submit_join.go           the builds that a request can join, and each build's next try
//	         submit_queue.go          the order in which builds wait
//	         submit_turns.go          accounts take turns in a private pool
//	         submit_standingorder.go  a coordinator submits for an account
//	bid      bid.go                   bids, passes and reveals reach their auction; the auctioneer's duties
//	         bid_asks.go              a batch pool or a rate pool wants a worker's ask
//	award    award.go                 queued builds start, by the rules of each pool's lane
//	run      run.go                   each worker's current duties
//	         run_backlog.go           all rebuilds that wait for idle time, by worker
//	draw     draw_beacon.go           the signatures that draws wait for, and their checks
//	verdict  verdict_openings.go      the sealed results that coordinators must reveal
//	         verdict_assurance.go     whether a result was checked well enough
//	         verdict_challenge.go     an old result is challenged
//	         verdict_refuted.go       the results that challenges have refuted
//	         verdict_directanswer.go  a result that was signed before its build began is refuted
//	         verdict_suspension.go    penalty points in private pools
//	settle   settle_transcript.go     the coordinators sign a settled build's transcript
//	         settle_debts.go          fines that no held stake has covered
//
// The other files serve all stages:
//
//	fsm.go                            Raft applies an entry; readers wait for a change
//	apply.go, apply_*.go              a command is checked and routed; time passes; watchers are woken
//	state.go, state_*.go              the whole state: its hash, its snapshot, its format and its readers
//	builds.go, builds_*.go            live and retained builds, their deadlines, and how one of them changes
//	account.go, account_*.go          accounts, operators, teams, CI jobs, invitations and keys
//	worker.go, worker_*.go            how workers join, attend and leave; their machines, stake and loans
//	pool.go, pool_*.go                pools and their markets, profiles, platforms and architectures
//	money_*.go                        the treasury, deposits, transfers and payouts
//	coordinator.go, coordinator_*.go  the members of the cluster, their group key, handovers and recovery
//	log_*.go                          an entry's records for the transparency log, and their replay by auditors
//	genesis.go, genesis_envelope.go   how a farm is founded
//	probe.go, probe_indexes.go        what the tests in ./scenarios see and change of the state
//	rules.go                          how a farm switches to newer rules
//
// State is divided into concerns. Each concern is a type that owns some records and the indexes derived
// from them. It encodes the records, and rebuilds the indexes after a restore. A concern may call another
// concern's methods but never uses that concern's fields (TestConcernsKeepTheirFields checks this rule).
// emptyState in state.go lists the concerns, and defines which may call which. Operations that involve
// several concerns are methods of State.
//
// The subpackages are pure: wire (the codec), escrow (the ledger), draw, auction and build (a build's
// lifecycle). Package beacon has the coordinators' threshold signatures.
// docs/spec/PROTOCOL.md describes the whole state machine.
package raftfsm
