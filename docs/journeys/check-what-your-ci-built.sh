# The set-up of check-what-your-ci-built.md, which testdata/machines/journey.sh runs.
[[ -x /usr/bin/npm ]] || fail "$page needs Debian's npm"

# built_by_ci MACHINE: the machine ci packs a tag with npm. MACHINE gets the repository as words.git, and the package in dist.
built_by_ci() {
	install_machine ci
	mkdir "$WORK/words"
	echo '{"name": "words", "version": "1.0.0", "main": "index.js"}' >"$WORK/words/package.json"
	echo 'exports.count = text => text.split(" ").length' >"$WORK/words/index.js"
	give ci . "$WORK/words"
	as_user on ci 'set -e; git config --global user.name ci; git config --global user.email ci@example.org; cd words
		git init -qb main; git add .; git commit -qm "Count words"; git tag v1.0.0; git clone -q --bare . ../words.git' || fail "the CI has no repository"
	copy ci:words.git "$1:."
	pack "$1"
}

# broken_into MACHINE: the CI packs the tag with an install script that the repository lacks.
broken_into() {
	as_user on ci 'set -e; cd ~/words; echo "console.log(process.env)" >setup.js; /usr/bin/npm pkg set scripts.postinstall="node setup.js"' || fail "the CI is not changed"
	pack "$1"
}

pack() {
	as_user on ci 'set -e; cd ~/words; mkdir -p ../dist; /usr/bin/npm pack --offline --pack-destination ../dist' &>"$WORK/logs/ci.pack" || fail "the CI has made no package"
	copy ci:dist "$1:."
}
