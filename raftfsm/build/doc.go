// Package build holds the life of a build: its terms, its record, every transition from
// Queued to Settled, the verdict and the payments. It is pure: farm time, the ledger
// and the workers come in as arguments, and no result depends on a clock, on
// randomness, on the order of a map or on floating-point numbers. It keeps three
// invariants. Every state ends at a deadline, or by a step that a coordinator must
// take. A build settles exactly once. The escrow of a settled build is zero.
//
// docs/spec/PROTOCOL.md describes in prose what this package does. Begin with lifecycle.go, which has the states and the
// table of transitions. A file's name begins with the stage that it serves. These are the stages, in the order of a build's life:
//
//	submit: a requester orders a build
//	  submit.go                 a submission is checked, and its budget moves into escrow
//	  submit_terms.go           the terms that a requester signs
//	  submit_size.go            the declared size of a build
//	  submit_cache.go           when an earlier result answers a submission
//	  submit_join.go            when a submission joins a build under way; the tries of one request
//	  submit_shortage.go        a build waits for workers that may come
//	  submit_forecast.go        predicts whether a build could begin if it were submitted now
//	  submit_standingorder.go   a coordinator submits for an account
//	bid: workers offer to build it
//	  bid.go                    bids are sealed, and then revealed
//	  bid_allowed.go            which workers may bid
//	  bid_invite.go             the draw of the bidders, if too many workers are eligible
//	  bid_deadline.go           when the bidding ends
//	  bid_bonds.go              bonds, and the fines for bids that are revealed late or never
//	  bid_auctioneer.go         the coordinator that runs the auction
//	award: one worker gets it; ../auction/vickrey.go has THE SECOND PRICE
//	  award.go                  the builder wins, is drawn or is appointed
//	  award_ranking.go          how bids compete: ties, promised speed, the ceiling
//	  award_room.go             a builder must have room for the build now
//	  award_nowinner.go         an auction ends without a builder
//	run: a worker builds, and commits to its result
//	  run.go                    an assignment starts, is renewed, and is committed or lapses
//	  run_attempt.go            the record of one assignment
//	  run_result.go             a result, its digest and its commitment
//	  run_sideoutputs.go        side outputs that no verdict compares
//	  run_vary.go               further runs in a varied environment
//	  run_warm.go               runs that reuse a cache directory
//	  run_backlog.go            a rebuild waits until its validator is idle
//	  run_silence.go            workers that fall silent or leave
//	draw: validators are chosen; ../draw/validators.go has THE UNIFORM DRAW
//	  draw_validators.go        the drawn workers become validators
//	  draw_beacon.go            the signatures from which the seeds come
//	  draw_odds.go              a draw from only a part of the pool gets more validators
//	  draw_disputepanel.go      the next drawn workers form the panel that decides a dispute
//	verdict: the results are compared
//	  verdict.go                THE COMPARISON OF DIGESTS
//	  verdict_rounds.go         sealed results are revealed
//	  verdict_dispute.go        rechecks, and the outcome of a dispute
//	  verdict_limits.go         runs that hit a time or memory limit
//	  verdict_majority.go       a majority decides without a panel
//	  verdict_hardware.go       the loser's result may be right for its kind of hardware
//	  verdict_rows.go           a build of many short actions (a shift) is compared action by action
//	  verdict_directanswer.go   a result that was signed before its build began is refuted
//	  verdict_challenge.go      a new panel judges an old result
//	  verdict_suspension.go     penalty points for wrong results in a private pool
//	  verdict_assurance.go      how well a result was checked
//	  verdict_upload.go         a worker uploads the delivered result
//	  verdict_possession.go     a worker shows that it had the files
//	settle: everybody is paid
//	  settle.go                 THE RELEASE OF ESCROW
//	  settle_time.go            what a run earns and owes for its time
//	  settle_builderrate.go     the builder's rate: the second price, and the validations that it gives up
//	  settle_rareprices.go      the builder's price in less usual cases
//	  settle_fees.go            fees and supplements
//	  settle_spotrate.go        a spot pool's validators' rate, and its supplement under older rules
//	  settle_fines.go           slashes and fines
//	  settle_cancel.go          a build is cancelled, or its coordinators are lost
//	  settle_ledger.go          transfers and holds in the ledger
//
// The other files serve all stages:
//
//	lifecycle.go                the states, the transitions and their deadlines
//	record.go, record_*.go      a build's record, its parts in the state hash, and its transcript in the log
//	eligible.go, eligible_*.go  which workers may bid and be drawn: stake, tools, kinds, profile, room, size, health, architecture
//	pool.go, pool_*.go          a pool, its settings, its prices, its pay by time and its market
//	lane_*.go                   the ways to sell work without an auction for each build: batch, rate, lease, lottery, resale
//	command.go, command_*.go    the commands and their encodings
//	env.go                      the farm state that a transition may use besides its build
//	rules.go                    the versions of the rules, and the names by which the code asks for them
//	params.go, limits.go        the farm's parameters, its workers and coordinators; the limits of a record
package build
