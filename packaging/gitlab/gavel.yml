# Runs the jobs of gavel.toml on a gavel farm, without a secret. docs/guides/PROJECTS.md shows the lines that a pipeline needs.
#
# The project's settings, under "CI/CD", "Variables", need
#   GAVEL_FARM     the farm's addresses, as gavel ci add printed them
#   GAVEL_CLUSTER  the farm's id, as gavel ci add printed it
#   GAVEL_ARCHIVE  the URL of gavel-VERSION-linux-amd64.tar.gz, unless the job's image has gavel
#   GAVEL_SHA256   the archive's checksum, from the release's SHA256SUMS
# GAVEL_JOBS names the jobs to run, and GAVEL_FILE another project file.
# On a tag it also makes the release, if gavel.toml names a workflow in its table [release].
.gavel:
  image: buildpack-deps:scm # has git and curl
  id_tokens:
    GAVEL_ID_TOKEN:
      aud: gavel:$GAVEL_CLUSTER
  script:
    - |
      dir=$(mktemp -d)
      if [ -n "$GAVEL_ARCHIVE" ]; then
        curl -fsSL -o "$dir/archive" --url "$GAVEL_ARCHIVE"
        echo "${GAVEL_SHA256:?is missing}  $dir/archive" | sha256sum --check
        tar -xzf "$dir/archive" -C "$dir" --strip-components=1
        export PATH="$dir/bin:$PATH"
      fi
    - export GAVEL_KEY="$dir/key"
    - gavel ci login "$GAVEL_KEY"
    - trap 'gavel ci logout || true; rm -rf "$dir"' EXIT
    - set -f
    - gavel run ${GAVEL_FILE:+--file "$GAVEL_FILE"} --summary gavel-summary.md --proofs gavel-proofs $GAVEL_JOBS
    - |
      if [ -n "${CI_COMMIT_TAG:-}" ] && grep -qsE '^\s*workflow\s*=' gavel.toml .ci/gavel.toml; then
        gavel release --summary gavel-summary.md -o gavel-release -- "$CI_COMMIT_TAG"
      fi
  # Whoever may download the artifacts can read the jobs' commands and environment in them.
  artifacts:
    when: always
    expose_as: gavel
    paths:
      - gavel-summary.md
      - gavel-proofs/
      - gavel-release/
