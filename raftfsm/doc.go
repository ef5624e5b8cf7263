// Package raftfsm is the replicated state machine of a cluster. It takes commands in
// the order of the Raft log, and keeps accounts, workers, auctions, builds and their
// money, which are therefore the same on every coordinator. It has no effects of its
// own: coordinators and workers read from the state what they must do, such as making a
// signature, decrypting an opening or running a build. After every entry the ledger
// balances, and every build and market has a way to go on. The state hash is equal on
// all replicas, and updating it costs as much as the entry has changed.
//
// State is made of concerns. Each concern is a type that owns its records, the
// indexes derived from them, their encoding, and their rebuild after a restore.
// A concern calls the methods of another and never uses its fields (TestConcernsKeepTheirFields
// holds this rule). emptyState in state.go says which concerns one may call.
//
//	concern       keeps                                         file            a new rule goes to
//	participants  accounts                                      accounts.go     who may open an account
//	              operators and their members                   operators.go    whom the admin admits
//	              workers                                       workers.go      who may serve a pool
//	              stake on its way back to its owner            stake.go        staking and unbonding
//	              stake that sponsors have lent                 loans.go        joinworker.go: how an invited worker joins
//	              (the ledger has the money)                    treasury.go     minting, grants, the treasury's income
//	attendance    which workers are there                       attendance.go   leaving.go: what follows when one goes
//	              reusable invitations                          reusable.go     expiry.go: when a worker's record ends
//	keyrings      keys that were revoked or replaced            keyring.go      keychange.go: another kind of key event
//	                                                                            quorum.go: what t coordinators sign for
//	groupKeys     the coordinators' common key, former ones     groupkeys.go    beacon.go: another use of a group signature
//	              the making of a key                           keygen.go       how coordinators deal and complain
//	              the next key                                  handover.go     when a new key takes over
//	                                                                            rosterhandover.go: when a new roster does
//	membership    who the coordinators are, were and will be    membership.go   memberchange.go: who may join and leave
//	oldGroups     replaced groups that still have builds        oldgroups.go    serving.go: which group serves what
//	markets       pools and what they sell                      markets.go      which pools there may be; prices: see below
//	builds        live and retained builds                      builds.go       what is looked up among builds
//	              results that answer later submissions         cache.go        which earlier result answers
//	              queues, by pool                               queue.go        the order in which builds wait
//	              deadlines                                     deadlines.go    –
//	withdrawals   results that challenges have refuted          withdrawals.go  what the state lists of them
//	requests      commands that must not be carried out twice   requests.go     which commands are remembered
//	spent         passes that are good once and were used       spent.go        invitations.go: which invitation is valid
//	jobs          accounts of CI jobs, the rules for them       jobs.go         cirules.go: what the admin may allow
//	evidence      what the log does not hold yet                evidence.go     items.go: another kind of item in the log
//	marketRules   the rules that builds are submitted under     rules.go        how the farm switches to newer rules
//
// Prices are not made here. A rule of price goes to package auction, and what a
// pool or a build does with it to package build.
//
// What takes several concerns is a method of State:
//
//	what happens                                             file
//	an entry is applied; a command is checked                apply.go
//	a command goes to its concern                            route.go
//	a build is submitted, a result is challenged             submit.go, challenge.go
//	a build or a market changes, and what follows            transition.go
//	queued builds go on                                      dispatch.go
//	time passes                                              clock.go
//	what coordinators owe, what workers are asked to do      duties.go, assignments.go, asks.go
//	what the log must not show yet                           secrets.go
//	questions from outside this package                      readers.go, rosterreaders.go
//	the state hash, the snapshot                             hash.go and tree.go, snapshot.go
//
// The packages below this one are pure: wire (the codec), escrow (the ledger), draw,
// auction, build (a build's life). docs/reference/PROTOCOL.md describes all of it in prose.
package raftfsm
