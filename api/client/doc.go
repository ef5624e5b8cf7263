// Package client lets a Go program build on a Gavel farm. Connect, make an order, run it, and download the outputs:
//
//	farm, err := client.Connect(ctx, "farm")                      // a directory or HOST:PORT; "" reads $GAVEL_FARM
//	order, err := client.NewOrder("src", []string{"make"}, "app") // directory, command, outputs
//	report, err := farm.Run(ctx, order, client.Watch{})           // submits, waits and retries
//	id, err := farm.Build(ctx, report.Build)
//	err = farm.Download(ctx, id, "out")
//
// Run and Wait return the report of a failed or unconfirmed build too: call [Report.Err] or [Report.ExitStatus].
// Download refuses such a build. An error of package [gavel/api/refusal] means that nothing was submitted or changed.
// Call Close on the farm when you are done. Other common tasks:
//
//   - To submit now and wait later, use [Farm.Submit] and [Farm.Wait].
//   - To check a downloaded output, use [Farm.Verify].
//   - To check a release without a farm, use [gavel/api/client/release.Check].
//   - To audit a farm, pass [Farm.TransparencyLog] to [gavel/verify/audit.Run].
//
// The tests of docs/examples have programs that submit and wait, check a release, and audit. The package never
// prints: messages and progress go to the callbacks Say, Detail and Moving of a [Farm].
//
// # Files
//
// A file's name begins with its group. The first groups follow the life of a build:
//
//	connect   connect.go                  the Farm type; which farm and which key are used
//	          connect_address.go          a farm is reached by its address, without its directory
//	          connect_account.go          which account a key belongs to, and which builds are that account's
//	          connect_trust.go            whether the user has named the farm, and owns it
//	          connect_weblogin.go         a login link for a coordinator's web pages
//	order     order.go                    an Order is checked, gets its terms and its pool, and is submitted
//	          order_action.go             the action is completed, and its inputs are uploaded
//	          order_estimate.go           the draft of an order's terms, and the run time that it declares
//	          order_imageenv.go           the environment variables that come from the image
//	          order_escrow.go             a submission waits for credits that the account's other builds hold
//	          order_total.go              a limit that several orders share
//	          order_lowbalance.go         the terms are lowered if the account has too few credits
//	          order_fit.go                a shorter time limit fits a build to the credits, and to the sellers' stakes
//	          order_packages.go           the packages of lock files are added to the inputs
//	          order_warmdirs.go           directories that workers keep between builds (--warm)
//	          order_withheldcommand.go    the command is kept out of the attestations
//	price     price_quote.go              the estimated cost of an order
//	run       run.go                      Run and Finish: whether a build is tried again
//	          run_resubmit.go             a refused submission is repeated; the terms of a replacement build
//	          run_tries.go                the tries of one request, its cost, and its cancellation
//	          run_resume.go               whether a later process may reuse an earlier build
//	          run_wait.go                 waiting for a result, and verifying an output file
//	          run_waitreasons.go          why a build makes no progress
//	          run_progress.go             what a build is doing now
//	report    report.go                   the Report of a build
//	          report_exitstatus.go        a build's outcome, and the exit status of gavel for it
//	          report_failure.go           how a failed command is explained
//	          report_logtail.go           the lines of a failed build's log that are shown
//	          report_failingrun.go        the failing run of a build whose results differ, and the tests that differ
//	          report_finish.go            when an auction's winner finished, and what that was worth
//	          report_signals.go           the names of signals
//	          report_jvm.go               advice for a JVM that ran out of memory
//	          report_oneprocessor.go      advice for a slow command that had one processor
//	          report_junit.go             test reports (--report), their counts, and builds that run only once
//	          report_read.go              reads from the store what decides a build's outcome
//	          report_expecteddigests.go   outputs are compared with published digests (--expect)
//	          report_guessable.go         results that a validator could guess without building
//	          report_variation.go         whether a result depends on the environment (--vary)
//	          report_deadlinks.go         symlinks that point out of a result
//	download  download.go                 a build's outputs
//	          download_attestations.go    its attestations and the status list
//	          download_graph.go           the steps that made its inputs, beside the attestations
//	          download_inputs.go          its action, inputs and image, for a rebuild
//	          download_lists.go           the paths and digests of its inputs and its result
//	          download_sideoutputs.go     its stdout, stderr and other files that are not compared
//	          download_unwritten.go       the list of the files that a download did not write
//	compare   compare.go                  how the workers' results differ (gavel diff)
//	confirm   confirm.go                  the results that an account has received are checked (gavel confirm)
//	          confirm_receivedresults.go  which results that check covers
//	          confirm_receivedbuild.go    the verdicts and results of one such build
//	          confirm_uploads.go          results that clients uploaded to the cache
//	          confirm_bazel.go            the check for given runs of Bazel
//	          confirm_bazelverdicts.go    the verdict on each result that Bazel received; rebuilds if there is none
//	          confirm_expedite.go         the farm is asked to run deferred validators now
//	          confirm_judge.go            the findings of package resultcheck are sorted into the report
//	          confirm_differences.go      which outputs of an action differ between its runs
//	          confirm_report.go           the Confirmed report, and whether the check passes
//
// The other groups serve all builds, or the farm's admin:
//
//	builds    builds_find.go              a build is found by a prefix of its id
//	          builds_list.go              the builds of all accounts
//	          builds_recent.go            this account's newest builds
//	          builds_unfinished.go        this account's builds without a verdict
//	          builds_flaky.go             this account's actions whose results differ
//	log       log_build.go                a build's log is read and decrypted
//	          log_runs.go                 the logs of the other runs, if results differ
//	          log_key.go                  where the key that decrypts logs is stored
//	          log_transparency.go         the farm's transparency log is read
//	images    images.go                   images are uploaded and looked up
//	workers   workers.go                  the list of workers; a worker is drained or removed
//	          workers_kinds.go            machine kinds
//	          workers_suspension.go       a suspended worker is reinstated
//	invite    invite.go                   invitations, their sponsors and loans; a worker joins
//	          invite_list.go              the invitations that still admit somebody
//	          invite_reusable.go          invitations for many machines, and their revocation
//	teams     teams.go                    teams, and whether they share uploads and logs
//	ci        ci_rules.go                 the admin's rules that let CI jobs use the farm
//	          ci_job.go                   a CI job logs in with its OpenID token
//
// Package upload decides which files become inputs, and package deps fetches the packages of lock files. Package logins
// resolves the names of farms and keys, and package farmdir describes a farm's directory. Package detect finds out how a
// directory is built, and package release checks a release.
package client
