# Builds a project on a gavel farm, without a secret. Copy this file to .gitlab-ci.yml, and
# put the names of your outputs and your command in the places of hello and make.
#
# The farm's admin runs, with --issuer URL for a GitLab of your own,
#   gavel ci add app --gitlab GROUP/PROJECT --branch main --pull-requests
# The project's settings, under "CI/CD", "Variables", need
#   GAVEL_FARM     the farm's addresses, as that command printed them
#   GAVEL_CLUSTER  the farm's id, as that command printed it
#   GAVEL_ARCHIVE  the URL of a release's archive, gavel-VERSION-linux-amd64.tar.gz
#   GAVEL_SHA256   the archive's checksum, from the release's SHA256SUMS
# If a variable is protected, only protected branches have it.
farm:
  # A merge request from a fork runs in the fork's project, which does not have your variables. This job
  # is then left out. If a member runs its pipeline in this project, the farm isolates the job.
  rules:
    - if: $GAVEL_CLUSTER && ($CI_PIPELINE_SOURCE == "merge_request_event" || $CI_COMMIT_BRANCH == "main")
  id_tokens:
    GAVEL_ID_TOKEN:
      aud: gavel:$GAVEL_CLUSTER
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
    - export GAVEL_KEY="$dir/key"
    - gavel ci login "$GAVEL_KEY"
    - trap 'gavel ci logout' EXIT
    - build=$(gavel submit --detach --output hello . -- make)
    - echo "$build" >"$dir/build"
    - gavel wait "$build"
    - gavel download "$build" -o out
    - cp -R ~/.local/share/gavel/*/attestations/"$build" attestations
    - gavel verify attestations/summary.sigstore.json out/hello --cluster "$GAVEL_CLUSTER"
  # A cancelled job cancels its build. This is a new shell, often in a new container.
  after_script:
    - dir="$CI_PROJECT_DIR.tmp/gavel-$CI_JOB_ID"
    - export GAVEL_KEY="$dir/key"
    - if [ "$CI_JOB_STATUS" = canceled ] && [ -s "$dir/build" ]; then "$dir/bin/gavel" cancel "$(cat "$dir/build")" || true; fi
    - rm -rf "$dir"
  # Whoever may download the artefacts can read the build's command and environment in them.
  artifacts:
    paths:
      - out
      - attestations
