// Package service implements one coordinator's gRPC services: the Farm service for requesters and workers, the
// Node service for its peers, and the rules by which accounts use the blob store. It changes the farm state only
// by proposing commands that their senders signed, and the state machine's Apply checks every decision about a
// build again.
//
// Before the verdict nobody can read a result here, except a requester that takes early results in a private pool.
// A worker writes only the log of its own run. Only the requester reads a log, and its team if that shares its logs. The
// service checks every output blob and gives the requester read access before it signs a statement that the outputs are stored.
//
// A file's name begins with its group, except for limits.go. These groups follow a build's life:
//
//	submit     submit.go                   the checks of a submission that need the store
//	           submit_cirule.go            a CI job gets the cached result of an earlier job of its rule
//	           submit_purpose.go           the project, job and commit of a build, and who may read them
//	           submit_secrets.go           which environment variables look like secrets
//	           submit_imageenv.go          an image's own variables are exempt from that check
//	           submit_challenge.go         whether an old result can be challenged; how a challenge is shown
//	worker     worker_assignments.go       the stream that tells a worker what to do
//	           worker_inputs.go            the input blobs that are sent with an assignment
//	           worker_invitations.go       the reusable invitations that the admin sees
//	           worker_rollcall.go          which workers are connected, and the roll calls for the others
//	           worker_sandboxes.go         workers' sandboxes, and the builds that they exclude
//	           worker_sizes.go             workers' processors and memory, and how much of them is in use
//	           worker_hosts.go             workers that share a computer
//	           worker_kinds.go             workers' kinds of machines
//	           worker_departure.go         the warning that a pool would be too small without a worker or its stake
//	buildlog   buildlog_appendread.go      who may write a build's log; how it is appended, read and followed
//	           buildlog_readaccess.go      who may read a build's log, and the key to which it is encrypted
//	           buildlog_dissent.go         the logs and reports of results that differ
//	           buildlog_file.go            the log files on disk, and their size limit
//	           buildlog_journal.go         how finished logs survive a power cut
//	           buildlog_mirror.go          how logs are copied between coordinators
//	           buildlog_expiry.go          when logs are deleted
//	result     result_deliver.go           a worker delivers its outputs, and the coordinator checks them
//	           result_early.go             results that a requester gets before the verdict
//	           result_sideoutputs.go       the checks of a result's annex and row digests
//	           result_salteddigests.go     whether each worker really had the bytes of its result
//	build      build_lookup.go             getting, watching and listing builds
//	           build_view.go               which fields of a build a caller may see, and when
//	           build_hiddenvalidators.go   who may know which workers validate
//	           build_waitreasons.go        why a build waits
//	           build_giveupreasons.go      why a worker gave up, and who may read that
//	           build_bill.go               the sizes and times from which a bill is computed
//	           build_tries.go              the build that has replaced another
//	           build_scoring.go            the scores of an auction
//	           build_unsettled.go          the unsettled builds, by state
//	           build_samecommand.go        an account's earlier builds of one command
//	           build_removedworkers.go     the names of a build's workers that have left the farm
//	evidence   evidence_attestations.go    a build's signed statements, and who may read them
//	           evidence_public.go          the part of those attestations that everybody may read
//	           evidence_settled.go         settled builds, read from the transparency log
//	           evidence_history.go         the rosters and the published files of the transparency log
//
// The other groups serve all stages:
//
//	server     server.go                   the Server, its Config, and how a caller or a build is looked up
//	           server_caller.go            the key of a call, also for calls within the process
//	           server_commands.go          a signed command is checked and proposed to Raft
//	           server_catchup.go           waiting until this coordinator has applied all committed entries
//	           server_calllimits.go        the limits on concurrent calls, per account and in total
//	           server_kmslimit.go          the rate limit for proofs of identity that a KMS signs
//	           limits.go                   the package's sizes and timeouts
//	admission  admission.go                which calls a private farm serves to a key that it has not admitted
//	           admission_commands.go       which commands such a key may send
//	           admission_keyhold.go        after a restore, keys wait until the admin has confirmed them
//	           admission_operators.go      the operators' lists of accounts, and who is on none
//	account    account_keys.go             the account of a key; rotated and revoked keys
//	           account_cijobs.go           how a CI job logs in with its OpenID token
//	           account_cipins.go           a CI rule holds for one repository id
//	           account_tokens.go           the list of tokens for the Remote Execution API, and that API's address
//	           account_ledger.go           reading the farm's accounting records
//	blob       blob_access.go              who may read and write a blob
//	           blob_sharing.go             an account's view of the store, and how blobs are shared with it
//	           blob_directanswer.go        a worker's temporary access for a direct answer
//	           blob_charges.go             which account a blob is charged to, and whether there is room
//	           blob_inuse.go               the blobs that no sweep or eviction may delete
//	           blob_permanent.go           the blobs that are kept forever for the transparency log
//	           blob_blake3.go              translation between BLAKE3 and SHA-256 digests
//	           blob_storehealth.go         whether the stores work
//	image      image_manage.go             who may add, read, remove and collect images
//	           image_registries.go         resolving an image's name; the allowed registries
//	pool       pool_list.go                the pools, their markets, and whether they can build
//	           pool_demand.go              how many slots each pool could use, for autoscalers
//	bazel      bazel_invocations.go        notes about runs of Bazel, and who may read them
//	           bazel_targetnames.go        the Bazel targets of a build's actions
//	farm       farm_status.go              Info, and the lists of accounts, workers and coordinators
//	cluster    cluster_peercalls.go        the Node service, which other coordinators call
//	           cluster_members.go          which callers are coordinators, and their membership status
//	           cluster_publicaddress.go    the pages and the certificates behind a load balancer
//	           cluster_rules.go            the rules that this coordinator supports, and those that take no new builds
package service
