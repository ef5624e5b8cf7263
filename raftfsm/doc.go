// Package raftfsm is the replicated state machine of a cluster. It applies commands in Raft log order, so
// every coordinator has the same accounts, workers, auctions, builds and balances. It has no side effects:
// coordinators and workers read their duties from the state, such as making a signature, decrypting an
// opening or running a build. After every entry the ledger is balanced, and every build and market can
// make progress. The state hash is equal on all replicas, and the cost of updating the hash depends only
// on the records that the entry changed.
//
// State is divided into concerns. Each concern is a type that owns some records and the indexes derived
// from them. It encodes the records, and rebuilds the indexes after a restore. A concern may call another
// concern's methods but never uses that concern's fields (TestConcernsKeepTheirFields checks this rule).
// emptyState in state.go defines which concerns may call which.
//
//	concern       keeps                                         file            add rules here for
//	participants  accounts                                      accounts.go     who may open an account
//	              operators and their members                   operators.go    whom the admin admits
//	              workers                                       workers.go      who may serve a pool
//	              stake that is being withdrawn                 stake.go        staking and unbonding
//	              stake that sponsors have lent                 loans.go        joinworker.go: how an invited worker joins
//	              (the ledger has the money)                    treasury.go     minting, grants, the treasury's income
//	attendance    which workers are present                     attendance.go   leaving.go: the effects of a departure
//	              reusable invitations                          reusable.go     expiry.go: when a worker's record ends
//	keyrings      keys that were revoked or replaced            keyring.go      keychange.go: another kind of key event
//	                                                                            quorum.go: approval by t coordinators
//	groupKeys     the current and former group keys             groupkeys.go    beacon.go: another use of a group signature
//	              key generation                                keygen.go       how coordinators deal and complain
//	              the next key                                  handover.go     when a new key takes over
//	                                                                            rosterhandover.go: when a new roster takes over
//	membership    current, former and planned coordinators      membership.go   memberchange.go: who may join and leave
//	oldGroups     replaced groups that still have builds        oldgroups.go    serving.go: which group serves a build
//	markets       pools and their markets                       markets.go      which pools are allowed; prices: see below
//	builds        live and retained builds                      builds.go       lookups among builds
//	              results that later builds can reuse           cache.go        which earlier result is reused
//	              queues, by pool                               queue.go        the order in which builds wait
//	              deadlines                                     deadlines.go    –
//	withdrawals   results that challenges have refuted          withdrawals.go  which withdrawals the state lists
//	requests      commands that must not be carried out twice   requests.go     which commands are remembered
//	spent         used invitations and tokens                   spent.go        invitations.go: which invitation is valid
//	jobs          CI job accounts and CI rules                  jobs.go         cirules.go: the admin's rules for jobs
//	evidence      items that wait for the log                   evidence.go     items.go: another kind of item in the log
//	marketRules   the rules that builds are submitted under     rules.go        how the farm switches to newer rules
//
// Prices are not computed here. Package auction has the pricing rules, and package build applies them to
// pools and builds.
//
// Operations that involve several concerns are methods of State:
//
//	operation                                                file
//	an entry is applied; a command is checked                apply.go
//	a command goes to its concern                            route.go
//	a build is submitted, a result is challenged             submit.go, challenge.go
//	a build or a market changes                              transition.go
//	queued builds start                                      dispatch.go
//	time passes                                              clock.go
//	coordinators and workers read their duties               duties.go, assignments.go, asks.go
//	the log withholds secrets                                secrets.go
//	queries from other packages                              readers.go, rosterreaders.go
//	the state hash, the snapshot                             hash.go and tree.go, snapshot.go
//
// The subpackages are pure: wire (the codec), escrow (the ledger), draw, auction and build (a build's
// lifecycle). docs/spec/PROTOCOL.md describes the whole state machine.
package raftfsm
