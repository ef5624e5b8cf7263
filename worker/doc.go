// Package worker is one worker of a farm. It bids for builds, runs in a sandbox the builds that it
// won or was drawn to validate, commits to each result and uploads the outputs after the verdict.
// It never reads the farm state, another worker's result or a coordinator's key, and sends no
// output before the farm asks.
//
// The worker writes to disk before it acts. It stores a bid's nonce, or a result and its opening,
// in the state database before it sends the matching commitment. A worker that is killed at any
// moment can therefore open every bid that it placed, and sends the same commitment again instead
// of a different one.
//
// After every change, the farm sends the worker the full list of current requests.
// process_duties.go makes a task of each request, repeats the task until it succeeds, and cancels it
// when the farm no longer asks. The worker keeps no other task list, so a restart needs no
// recovery.
//
// An assignment is one build that the worker is asked to run, as builder or as validator. The wire protocol,
// the fields of log lines and released Go names call it a Lease.
//
// # The stages of a build
//
// A file's name begins with the stage that it serves. The worker has no part in the stages submit and draw. A validator that
// was drawn gets an assignment, as the winner of an auction does.
//
//	file                    decides
//	bid_auction.go          whether to bid in an auction; how a bid is sealed and revealed
//	bid_price.go            the price of a bid, and the worker's rate
//	bid_estimate.go         how long a build is expected to take
//	bid_asks.go             the standing asks in batch pools and rate pools
//	bid_resale.go           when a bid offers a stored result, and how long that result is reserved
//
//	award_assignment.go     the steps of an assignment, from the award to the commitment
//	award_heartbeat.go      how often the worker renews an assignment
//	award_abandon.go        how the worker gives an assignment back, and which reason the requester sees
//
//	run_execute.go          how one job runs: inputs, sandbox, outputs
//	run_inputs.go           how input trees are fetched and cached
//	run_inline.go           which small outputs stay in memory
//	run_images.go           when an image is fetched
//	run_warmcache.go        which cache directories a command gets from earlier builds
//	run_slots.go            the order in which builds get a slot
//	run_memory.go           when a command fits into the memory budget
//	run_allowance.go        the limits of a command in a rate pool, and the run time that is reported
//	run_extraslots.go       how a validation runs while all slots are taken
//	run_contention.go       whether an extra slot is granted, and how much time other commands get for it
//	run_deferred.go         when a deferred assignment is due
//	run_idletime.go         when the machine is idle enough for a deferred assignment
//	run_shift.go            which rows of a shift run, and how many at once
//	run_direct.go           how a coordinator's call for a direct answer is served
//	run_directcache.go      how long a direct answer is stored, and which shift reuses it
//	run_sideoutputs.go      how a job's side outputs (the annex) are stored and encrypted
//	run_variation.go        which parts of the environment change a result
//
//	verdict_commit.go       the commitment to a result, and the opening that the coordinators get
//	verdict_provenance.go   the signed statement of how a result was built
//	verdict_provisional.go  how a requester gets a result before the verdict
//	verdict_upload.go       how outputs are uploaded after the verdict
//
//	settle_losses.go        which losses are logged, and when earnings refill the stake
//	settle_slash.go         how the worker drains itself after a slash
//
// # What serves every stage
//
// The other files are in four groups: the process, its membership in the farm, its state on disk, and the
// logs of builds. limits.go has the limits on sizes, counts and waits.
//
//	file                    decides
//	process_config.go       the keys of the configuration, with their defaults and checks
//	process_start.go        how [Run] opens the worker's parts and connects them
//	process_parts.go        which parts a caller may replace
//	process_loop.go         which duties follow from the farm's list of requests
//	process_duties.go       when a duty's task starts, is repeated and is cancelled
//	process_metrics.go      which metrics the worker serves
//	process_ids.go          how ids are read from messages and written in the worker's log
//
//	member_connection.go    how the worker reaches the farm, and notices a recovery
//	member_register.go      what the worker registers: platforms, sandbox profiles and host
//	member_attendance.go    how a process arrives, drains and leaves
//	member_stake.go         when the stake is deposited, and how much of it one build may risk
//	member_capacity.go      the largest inputs and images that the worker accepts
//	member_class.go         which class the worker declares, and which class a result has
//	member_tools.go         when the machine's tools have changed
//	member_health.go        when the worker is sick
//	member_rest.go          when the worker rests after a run that hit a limit
//	member_selftest.go      whether the container engine answers and the sandbox starts
//
//	state_directory.go      which process owns the directory, and the mark on its containers and images
//	state_db.go             the records of the state database
//	state_results.go        how long a result stays on disk
//	state_outputs.go        where the contents of one result are read from
//	state_pack.go           the file format of a stored result
//
//	log_store.go            which logs are resumed or deleted
//	log_stream.go           how a log is cut into chunks, encrypted and sent
//	log_dissent.go          how a validator keeps its log, and sends it and its reports if results differ
//	log_spool.go            the file format of a log that the farm does not have yet
package worker
