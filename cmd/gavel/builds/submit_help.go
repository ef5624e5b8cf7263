package builds

// submitHelp is the manual of gavel submit.
const submitHelp = `Runs COMMAND on the farm, in a copy of DIR, and has other machines verify the
result. Send no secrets: unless the pool is private, strangers build it.

  gavel submit --output app --download . -- make  # build app, and fetch it
  gavel submit . -- make check                    # a test: no --output
  gavel submit --image debian --git --output dist . -- ./build.sh

What COMMAND leaves at each --output is the result. --download writes it into
DIR, and gavel download fetches it later. The next build with --download does
not get that result, unless you have changed it, git tracks it, or it has
replaced an input. --download keeps a file that you change while gavel runs, and
names each output that it does not write. It saves a copy before it replaces
content of yours that the build did not get. Without --output the build is a
test, and the exit status is the result.

A terminal shows what COMMAND prints, and then at most six lines: outcome,
trust, time and cost, the auction's winner and price, outputs, link, and the
error. gavel status lists all bids. With -v a terminal shows each step on the
farm and the whole report instead. In a pipe, standard output gets the report,
and standard error gets what COMMAND prints.

More examples:

  gavel submit --farm farm --output bin/app . -- make bin/app
  gavel submit --output app src -- go build -trimpath -o app .
  gavel submit --lock web/package-lock.json --output dist . -- make dist
  gavel submit --image debian:12 --output out --memory 4GiB . -- ./build.sh
  gavel submit --report junit.xml . -- make check
  gavel submit --warm /tmp/.cache/go-build . -- go test ./...
  gavel submit --vary --output app.tar . -- ./release.sh

Other people's machines run your build, unless the pool is private. Put no
secrets into DIR, COMMAND or --env.

COMMAND is a program with its arguments, not a shell line. For pipes and
variables, write sh -c '…'.

Each --output is the path of a file or directory, relative to DIR; * is not
expanded. If it is in DIR already, COMMAND must write it again, or it counts as
not made. Other build products in DIR that are older than a source stay older on
the farm too, so make builds them again.

Each --report is a file or directory that is kept and not compared, so it may
hold times. COMMAND need not make it. Of JUnit reports, *.xml, gavel shows the
counts and the failing tests. A failed test fails the build, whatever COMMAND's
exit status is, and so does a report that cannot be read. gavel warns if a
report has no tests.

What COMMAND writes counts as --memory. With --disk it goes to the worker's disk
instead.

With --warm each worker keeps a tool's cache, below /tmp, for your next builds
in the same image. Nobody verifies a cache, so a result that was only built warm
fails gavel verify until gavel confirm has built it cold.

These files in DIR are not uploaded:
  - what a file .gavelignore names, in DIR or below; its syntax is that of
    .gitignore
  - a farm's directory and gavel's private keys. A test's key can look like one:
    it is uploaded if git tracks it, or if .gavelignore has a line such as
    !/testdata/key.pem
  - known secrets that git does not track: .env and .env.*, private keys, and
    files such as .npmrc and .netrc if they have a token. A line such as !/.env
    in .gavelignore sends one; a line with a wildcard or a directory does not
  - git's history, stash, configuration and hooks. The build gets a small .git
    for git describe and git status, also from a worktree or a subdirectory. The
    line !/.git adds the history of the branches and tags
  - sockets, pipes, and links that lead out of DIR. If a link leads to a file of
    the system, as .venv/bin/python does, a copy of that file is uploaded

Other files that git ignores are uploaded, and gavel names them. With --git they
stay here, and so do untracked outputs. Every clone of a commit then gives the
same inputs, SOURCE_DATE_EPOCH is the commit's time, and GAVEL_GIT_DESCRIBE has
the answer of git describe.

The packages that a project depends on come from its lock file: go.sum,
package-lock.json, Cargo.lock or requirements.txt. This machine downloads them
with the settings that you have for go, npm, cargo and pip, and checks their
hashes; COMMAND's tool finds them. A lock file at the top of DIR is found if
COMMAND starts its tool. Name others with --lock. Then the copy of DIR is in
/build/src and the packages are in /build/deps.

COMMAND runs without a network, as user 65534, in /build, a copy of DIR that it
can write to.
  - Its variables are PATH, HOME=/tmp, TMPDIR=/tmp, HOSTNAME=gavel, TZ=UTC,
    LC_ALL=C.UTF-8, SOURCE_DATE_EPOCH, those of the --image, and those that you
    set with --env, which override the others.
  - The directories above each --output exist, unless COMMAND makes them itself.
    With --source they exist only if the commit has them.
  - --image names an image of gavel image list. Without it COMMAND sees the
    tools of the machine that builds (--image host).

Who builds, and what you pay:
  - You pay the builder and each validator for the time of its run, at a rate
    for each core-second. A build gets 1 CPU without --cpus.
  - Workers bid their rates, and the lowest bid wins. Its rate is the second
    price, which is the lowest bid of another operator, plus pay for the
    validations that the winner gives up. Validators earn the pool's rate, and
    no builder's rate is higher.
  - The farm expects the time of your earlier builds of COMMAND, or that of
    --expect-time. A run that takes four times as long, and at least 10 s, is
    stopped and paid. gavel then submits the build again with a longer time. A
    command's first build may take its whole --timeout, unless you give --pool
    rate, --verify never or --worth-per-minute.
  - --max-price is the most that one run earns. A run that has used it up is
    stopped, so a lower price shortens the time limit.
  - With --worth-per-minute a worker that promises to be faster wins although it
    asks for more. It earns a flat amount for its speed, and a late finish
    lowers its pay. A terminal then shows the bids with their promised times and
    scores.
  - As many machines as --validators says, drawn at random from other operators,
    build it again. With --verify 5% this happens to 5 % of the builds, chosen
    by lot, and the others stay unverified. --verify never is for tests, and
    for any build of a private pool.
  - If the results differ, all build once more. If they still differ, a panel of
    more workers decides. A worker whose result is judged wrong loses its stake,
    and you still get the right result. In a small private farm the majority
    decides.
  - --budget is the most that you pay for everything. It is taken from your
    account first, and you get back what is left. A lower budget shortens the
    time limit too.
  - In a batch pool the price is fixed when the epoch ends, which can be after
    you have the result. gavel pool show POOL --wait shows the outcome.
  - In a lottery pool the builder earns a fixed fee, and you need a ticket
    (gavel ticket buy).
  - In a rate pool (--pool rate) the workers state their rates in advance, so
    the build needs no auction of its own. A --max-price or --budget that is too
    low for the whole time limit is refused there.
  - In a lease pool the builder is paid the second price for the whole build,
    and each validator a fixed fee.
  - gavel quote, with the same arguments, says what a build will cost.

With --vary, each validator builds once more in another environment and finds
out which part of it changes the result: build path, host name, user id, umask,
locale (one that most images do not have, so programs use plain C), time zone,
clock, number of CPUs, directory order, and address randomisation, which is
switched off. This does not change the verdict. You pay each such validator
for one more run.

With --expect PATH=sha256:HEX you name the digest that somebody published for an
output. The report, the transcript and the log then say whether the farm's
result has it. A build with another result is verified and paid all the same.

With --source the attestations name the commit that was built. gavel verify
--source CLONE can then prove that the inputs are this commit. DIR must be in
a clean checkout, with its submodules and without any other file; with --git
ignored files may be there. The whole commit is uploaded, and COMMAND runs in
DIR. .git is not uploaded: GAVEL_GIT_DESCRIBE has the answer of git describe.
.gavelignore has no effect; farms and keys are left out if the commit does not
have them. If git writes CRLF for LF (eol=crlf), the commit's own text is
built.

With --withhold the attestations do not show the command and its environment,
only a salted commitment to them. Proofs have only their digest. The machines
that build see them all the same.
The file withheld.json, beside the attestations, shows them to whom you give it
(gavel verify --open).

Each machine that builds makes an attestation. They are saved in the farm's
directory, in attestations/BUILD, or in ~/.local/share/gavel if the farm is
named by its address.

With --detach it prints the build's id and ends at once. gavel wait waits for
such builds.

Exit status:
  0  the result is verified (or was not chosen by --verify), and the command
     succeeded
  1  the command failed, hit its timeout, ran out of memory or did not make an
     output; or a JUnit report has a failed test or cannot be read; or --vary
     found that the result depends on the environment; or a challenge has
     withdrawn the result; or a file of --download or --receipt was not written
  2  wrong usage, or refused before anything ran
  3  not verified, or --vary could vary nothing. --on-unverified warn gives 0
     instead, but only if the command succeeded on every machine, the farm has
     delivered its result, and --expect has no objection
  4  no farm answers
  5  verified and succeeded, but an output is not what --expect says
  130  interrupted, such as by Ctrl-C. A build that was submitted goes on, and the
     last message says how to come back to it`
