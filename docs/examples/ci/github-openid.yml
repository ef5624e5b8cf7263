# Builds a project on a gavel farm, without a secret. Copy this file to .github/workflows/farm.yml, and
# put the names of your outputs and your command in the places of hello and make.
#
# The farm's admin runs
#   gavel ci add app --github OWNER/REPOSITORY --branch main --pull-requests
# The repository's settings, under "Secrets and variables", need
#   the variable GAVEL_FARM     the farm's addresses, as that command printed them
#   the variable GAVEL_CLUSTER  the farm's id, as that command printed it
#   the variable GAVEL_ARCHIVE  the URL of a release's archive, gavel-VERSION-linux-amd64.tar.gz
#   the variable GAVEL_SHA256   the archive's checksum, from the release's SHA256SUMS
name: farm
on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read
  id-token: write

jobs:
  build:
    # GitHub gives no OpenID token to pull requests from forks. This job is then skipped,
    # which GitHub counts as a success. To build such a change, look at it first, then push it to a
    # branch of this repository and open a pull request from there.
    if: github.event_name == 'push' || github.event.pull_request.head.repo.full_name == github.repository
    runs-on: ubuntu-latest
    env:
      GAVEL_FARM: ${{ vars.GAVEL_FARM }}
      GAVEL_CLUSTER: ${{ vars.GAVEL_CLUSTER }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false # no later step needs the job's token
      - name: Install gavel
        env:
          GAVEL_ARCHIVE: ${{ vars.GAVEL_ARCHIVE }}
          GAVEL_SHA256: ${{ vars.GAVEL_SHA256 }}
        run: |
          curl -fsSL -o "$RUNNER_TEMP/gavel.tar.gz" "$GAVEL_ARCHIVE"
          echo "$GAVEL_SHA256  $RUNNER_TEMP/gavel.tar.gz" | sha256sum --check
          mkdir "$RUNNER_TEMP/gavel"
          tar -xzf "$RUNNER_TEMP/gavel.tar.gz" -C "$RUNNER_TEMP/gavel" --strip-components=1
          echo "$RUNNER_TEMP/gavel/bin" >>"$GITHUB_PATH"
      - name: Log in
        run: |
          gavel ci login "$RUNNER_TEMP/gavel-key"
          echo "GAVEL_KEY=$RUNNER_TEMP/gavel-key" >>"$GITHUB_ENV"
      - name: Submit the build
        run: |
          build=$(gavel submit --detach --output hello . -- make)
          echo "BUILD=$build" >>"$GITHUB_ENV"
      - name: Build on the farm
        run: |
          gavel wait "$BUILD"
          gavel download "$BUILD" -o out
          cp -R ~/.local/share/gavel/*/attestations/"$BUILD" attestations
      - name: Verify the result
        run: gavel verify attestations/summary.sigstore.json out/hello --cluster "$GAVEL_CLUSTER"
      # An artefact loses modes, and has copies in place of links. A tar file keeps both.
      - name: Pack the result
        run: tar -cf hello.tar out attestations
      # Whoever may download the artefact can read the build's command and environment in it.
      - uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        with:
          name: hello
          path: hello.tar
          if-no-files-found: error
      - name: Cancel the build of a stopped job
        if: cancelled() && env.BUILD != ''
        run: gavel cancel "$BUILD" || true # it may have ended
      - name: Log out
        if: always() && env.GAVEL_KEY != ''
        run: gavel ci logout
