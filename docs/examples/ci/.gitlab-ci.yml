# Builds a project on a gavel farm. Copy this file to the top of your repository, and put the names of
# your outputs and your command in the places of hello and make.
#
# The project's settings, under "CI/CD", "Variables", need
#   GAVEL_FARM     the farm's address, HOST:PORT
#   GAVEL_KEY      the line that `gavel keys export` printed; choose "Masked and hidden"
#   GAVEL_ARCHIVE  the URL of a release's archive, gavel-VERSION-linux-amd64.tar.gz
#   GAVEL_SHA256   the archive's checksum, from the release's SHA256SUMS
# If a variable is protected, only protected branches have it.
farm:
  # A merge request from a fork runs in the fork's project, which does not have your variables. This job
  # is then left out. To build such a change, look at it first, then push it to a branch of this project.
  rules:
    - if: $GAVEL_KEY
  image: buildpack-deps:scm # has git and curl
  before_script:
    - dir="$CI_PROJECT_DIR.tmp/gavel-$CI_JOB_ID" # not in the checkout, and after_script sees it
    - (umask 077 && mkdir -p "$dir")
    - curl -fsSL -o "$dir/archive" "$GAVEL_ARCHIVE"
    - echo "$GAVEL_SHA256  $dir/archive" | sha256sum --check
    - tar -xzf "$dir/archive" -C "$dir" --strip-components=1
    - export PATH="$dir/bin:$PATH"
  # GitLab leaves the job's token in the URL of the remote origin. gavel submit uploads the URL without it.
  script:
    - build=$(gavel submit --detach --output hello . -- make)
    - echo "$build" >"$dir/build"
    - gavel wait "$build"
    - gavel download "$build" -o out
    - cp -R ~/.local/share/gavel/*/attestations/"$build" attestations
    # The line in GAVEL_KEY names the farm that must have built the file. Elsewhere, give --cluster ID.
    - gavel verify attestations/summary.sigstore.json out/hello
  # A cancelled job cancels its build. This is a new shell, often in a new container.
  after_script:
    - dir="$CI_PROJECT_DIR.tmp/gavel-$CI_JOB_ID"
    - if [ "$CI_JOB_STATUS" = canceled ] && [ -s "$dir/build" ]; then "$dir/bin/gavel" cancel "$(cat "$dir/build")" || true; fi
    - rm -rf "$dir"
  # Whoever may download the artefacts can read the build's command and environment in them.
  artifacts:
    paths:
      - out
      - attestations
