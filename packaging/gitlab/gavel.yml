# Runs the jobs of gavel.toml on a gavel farm, without a secret. docs/guides/PROJECTS.md shows the lines that a pipeline needs.
#
# The project's settings, under "CI/CD", "Variables", need
#   GAVEL_FARM        the farm's addresses, as gavel ci add printed them
#   GAVEL_CLUSTER     the farm's id, as gavel ci add printed it
# Unless the job's image has gavel, the job needs either
#   GAVEL_REPOSITORY  the URL of gavel's repository; for a private one, https://gitlab-ci-token:$CI_JOB_TOKEN@HOST/GROUP/gavel.git
#   GAVEL_COMMIT      the whole id of the commit from which the job builds gavel
# or
#   GAVEL_ARCHIVE     the URL of gavel-VERSION-linux-amd64.tar.gz
#   GAVEL_SHA256      the archive's checksum, from the release's SHA256SUMS
# GAVEL_JOBS names the jobs to run, and GAVEL_FILE another project file.
# On a tag it also makes the release, if gavel.toml names a workflow in its table [release].
#
# The job runs for the default branch and for protected tags. If the farm's CI rules accept other jobs, set
#   GAVEL_BRANCHES        a pattern for all branches that --branch accepts, such as /^(main|release-.*)$/
#   GAVEL_TAGS            a pattern for all tags that --tag accepts, such as /^v/; these need not be protected
#   GAVEL_MERGE_REQUESTS  "true", if a CI rule has --pull-requests
.gavel:
  rules:
    # The farm isolates the jobs of all other sources. A pipeline in a fork lacks the project's variables.
    - if: $CI_PIPELINE_SOURCE !~ /^(push|schedule|web|api)$/ && $GAVEL_MERGE_REQUESTS == "true" && $GAVEL_CLUSTER
    - if: $CI_PIPELINE_SOURCE !~ /^(push|schedule|web|api)$/
      when: never
    - if: $CI_COMMIT_BRANCH && $GAVEL_BRANCHES && $CI_COMMIT_BRANCH =~ $GAVEL_BRANCHES
    - if: $CI_COMMIT_BRANCH && $GAVEL_BRANCHES == null && $CI_COMMIT_BRANCH == $CI_DEFAULT_BRANCH
    - if: $CI_COMMIT_TAG && $GAVEL_TAGS && $CI_COMMIT_TAG =~ $GAVEL_TAGS
    - if: $CI_COMMIT_TAG && $GAVEL_TAGS == null && $CI_COMMIT_REF_PROTECTED == "true"
  image: golang:1.27 # has git and curl too
  # GitLab makes all tokens at the job's start. Each is good for one login, and the farm accepts it for an hour.
  id_tokens:
    GAVEL_ID_TOKEN:
      aud: gavel:$GAVEL_CLUSTER
    GAVEL_ID_TOKEN_2:
      aud: gavel:$GAVEL_CLUSTER
    GAVEL_ID_TOKEN_3:
      aud: gavel:$GAVEL_CLUSTER
    GAVEL_ID_TOKEN_4:
      aud: gavel:$GAVEL_CLUSTER
    GAVEL_RELEASE_ID_TOKEN:
      aud: gavel:$GAVEL_CLUSTER
  cache:
    key: gavel-$GAVEL_COMMIT
    when: always
    paths:
      - .gavel-built/
  script:
    - |
      dir="$CI_PROJECT_DIR.tmp/gavel-$CI_JOB_ID" # not in the checkout, and after_script sees it
      (umask 077 && mkdir -p "$dir")
      if [ -n "${GAVEL_ARCHIVE:-}" ]; then
        curl -fsSL -o "$dir/archive" --url "$GAVEL_ARCHIVE"
        echo "${GAVEL_SHA256:?is missing}  $dir/archive" | sha256sum --check
        tar -xzf "$dir/archive" -C "$dir" --strip-components=1
        export PATH="$dir/bin:$PATH"
      elif [ -n "${GAVEL_COMMIT:-}" ]; then
        built="$CI_PROJECT_DIR/.gavel-built/$GAVEL_COMMIT-$(uname -m)" # GitLab caches only what lies in the project
        caches=
        if [ -n "${CI_COMMIT_TAG:-}" ]; then # this job can release, so it takes nothing from a cache that other jobs write
          built="$dir/built" caches="$dir/go"
        fi
        if [ ! -x "$built/gavel" ]; then
          git init -q "$dir/sources"
          git -C "$dir/sources" fetch -q --depth 1 -- "${GAVEL_REPOSITORY:?is missing}" "$GAVEL_COMMIT"
          git -C "$dir/sources" checkout -q FETCH_HEAD
          if [ "$(git -C "$dir/sources" rev-parse HEAD)" != "$GAVEL_COMMIT" ]; then
            echo "GAVEL_COMMIT must be the whole id of a commit" >&2
            exit 1
          fi
          (
            [ -z "$caches" ] || export GOCACHE="$caches/build" GOMODCACHE="$caches/modules" GOCACHEPROG=
            GOOS='' GOARCH='' CGO_ENABLED=0 GOTOOLCHAIN=auto GOWORK=off go -C "$dir/sources" build -mod=readonly -modcacherw -trimpath -ldflags '-s -w' -o "$built/gavel" ./cmd/gavel
          )
        fi
        echo '*' >"$built/../.gitignore" # so that no job uploads it
        export PATH="$built:$PATH"
      fi
    - ln -s "$(command -v gavel)" "$dir/gavel"
    - export GAVEL_KEY="$dir/key"
    - gavel ci login "$GAVEL_KEY"
    - trap 'gavel ci logout || true' EXIT
    - set -f
    - gavel run ${GAVEL_FILE:+--file "$GAVEL_FILE"} --summary gavel-summary.md --proofs gavel-proofs $GAVEL_JOBS
    - |
      if [ -n "${CI_COMMIT_TAG:-}" ] && grep -qsE '^\s*workflow\s*=' gavel.toml .ci/gavel.toml; then
        # One account must order all builds of a release, so the release gets a whole login if its token still counts.
        if [ -n "${GAVEL_RELEASE_ID_TOKEN:-}" ] && GAVEL_ID_TOKEN="$GAVEL_RELEASE_ID_TOKEN" gavel ci login "$dir/release-key"; then
          gavel ci logout || true
          GAVEL_KEY="$dir/release-key"
        fi
        gavel release --summary gavel-summary.md -o gavel-release -- "$CI_COMMIT_TAG"
      fi
  # This is a new shell, often in a new container. Only the login that submitted a build can cancel it, also after its logout.
  after_script:
    - |
      dir="$CI_PROJECT_DIR.tmp/gavel-$CI_JOB_ID"
      for key in "$dir/release-key" "$dir/key"; do
        if [ "$CI_JOB_STATUS" != success ] && [ -e "$key" ]; then
          GAVEL_KEY="$key" "$dir/gavel" cancel --stopped || true
          GAVEL_KEY="$key" "$dir/gavel" ci logout || true
          break
        fi
      done
      rm -rf "$dir"
  # Whoever may download the artifacts can read the jobs' commands and environment in them.
  artifacts:
    when: always
    expose_as: gavel
    paths:
      - gavel-summary.md
      - gavel-proofs/
      - gavel-release/
