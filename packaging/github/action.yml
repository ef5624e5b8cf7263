# docs/guides/PROJECTS.md shows the lines that a workflow needs. Inputs reach the scripts as variables, so they stay text.
name: gavel run
description: Runs the jobs of gavel.toml on a gavel farm, without a secret. On a tag it also makes the release.
inputs:
  farm:
    description: The farm's addresses, as gavel ci add printed them.
    required: true
  cluster:
    description: The farm's id, as gavel ci add printed it.
    required: true
  archive:
    description: The URL of gavel-VERSION-linux-amd64.tar.gz. Without it gavel must be installed.
    default: ""
  sha256:
    description: The archive's checksum, from the release's SHA256SUMS.
    default: ""
  jobs:
    description: The jobs to run, with blanks between them. Without it all jobs run.
    default: ""
  file:
    description: The project file, if it is neither gavel.toml nor .ci/gavel.toml.
    default: ""
  artifact:
    description: The name of the artifact with the proofs. Each use in one workflow needs its own.
    default: gavel-proofs
  release:
    description: The name of the artifact with the release's folder.
    default: gavel-release
runs:
  using: composite
  steps:
    - name: Install gavel
      if: inputs.archive != ''
      shell: bash
      env:
        GAVEL_ARCHIVE: ${{ inputs.archive }}
        GAVEL_SHA256: ${{ inputs.sha256 }}
      run: |
        dir=$(mktemp -d "$RUNNER_TEMP/gavel.XXXXXX")
        curl -fsSL -o "$dir/archive" --url "$GAVEL_ARCHIVE"
        echo "${GAVEL_SHA256:?the input sha256 is missing}  $dir/archive" | sha256sum --check
        tar -xzf "$dir/archive" -C "$dir" --strip-components=1
        echo "$dir/bin" >>"$GITHUB_PATH"
    - name: Run the jobs
      shell: bash
      env:
        GAVEL_FARM: ${{ inputs.farm }}
        GAVEL_CLUSTER: ${{ inputs.cluster }}
        GAVEL_JOBS: ${{ inputs.jobs }}
        GAVEL_FILE: ${{ inputs.file }}
      run: |
        rm -rf "$RUNNER_TEMP/gavel-proofs" "$RUNNER_TEMP/gavel-release"
        export GAVEL_KEY="$(mktemp -d "$RUNNER_TEMP/gavel.XXXXXX")/key"
        gavel ci login "$GAVEL_KEY"
        trap 'gavel ci logout || true; rm -f "$GAVEL_KEY"' EXIT
        set -f
        gavel run ${GAVEL_FILE:+--file "$GAVEL_FILE"} --summary "$GITHUB_STEP_SUMMARY" --proofs "$RUNNER_TEMP/gavel-proofs" $GAVEL_JOBS
        if [ "${GITHUB_REF_TYPE:-}" = tag ] && grep -qsE '^\s*workflow\s*=' gavel.toml .ci/gavel.toml; then
          gavel release --summary "$GITHUB_STEP_SUMMARY" -o "$RUNNER_TEMP/gavel-release" -- "$GITHUB_REF_NAME"
        fi
    - name: Keep the release
      uses: actions/upload-artifact@v4
      with:
        name: ${{ inputs.release }}
        path: ${{ runner.temp }}/gavel-release
        include-hidden-files: true
        if-no-files-found: ignore
    # Whoever may download the artifact can read the jobs' commands and environment in it.
    - name: Keep the proofs
      if: always()
      uses: actions/upload-artifact@v4
      with:
        name: ${{ inputs.artifact }}
        path: ${{ runner.temp }}/gavel-proofs
        if-no-files-found: ignore
