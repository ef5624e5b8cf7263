# The set-up of check-a-release.md, which testdata/machines/journey.sh runs.
. "$(dirname "$page")/make-a-release.sh"
cosign=${GAVEL_TOOLS:-$HOME/.cache/gavel-tools}/cosign
[[ -x $cosign ]] || fail "$page needs cosign: sh .ci/tools builds it"

# published MACHINE: Ann makes a release and stops her farm. The machine gets her repository as app.git, and the release's
# files in downloads, as from a release page: without directories, hidden files and modes.
published() {
	install_machine ann
	project ann
	as_user start ann.farm 'exec gavel up --farm farm --private --coordinators 1 --workers 3'
	await "Ann's farm is ready" grep -qs ^ready "$WORK/logs/ann.farm"
	as_user on ann 'set -e; export GAVEL_FARM=~/farm; gavel image add tools:1 dir:tools; cd app; gavel init --write --image tools:1
		git add gavel.toml; git commit -qm release; git tag v1.0.0; gavel release --with-inputs; git clone -q --bare . ../app.git; gavel down' \
		&>"$WORK/logs/ann.release" || fail "Ann has made no release"
	mkdir "$WORK/downloads"
	find "$WORK/ann/srv/home/app/release/v1.0.0" -type f ! -name '.*' -exec install -m 644 -t "$WORK/downloads" {} +
	give "$1" . "$WORK/downloads"
	copy ann:app.git "$1:."
	cp "$cosign" "$WORK/$1/srv/bin/"
}
