# The set-up of check-what-your-ci-built.md, which testdata/machines/journey.sh runs.
[[ -x /usr/bin/npm ]] || fail "$page needs Debian's npm"
[[ -x /usr/bin/automake && -f /usr/share/aclocal/pkg.m4 ]] || fail "$page needs Debian's automake and pkgconf"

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

# dist_by_ci MACHINE: the CI runs make dist on a tag. MACHINE gets the repository as tool.git, and the tarball in tarballs.
dist_by_ci() {
	mkdir "$WORK/tool"
	printf '%s\n' 'AC_INIT([tool], [1.0])' 'AC_CONFIG_MACRO_DIRS([m4])' 'AM_INIT_AUTOMAKE([foreign])' AC_PROG_CC PKG_INSTALLDIR \
		'm4_ifdef([PKG_HOST], [PKG_HOST])' 'AC_CONFIG_FILES([Makefile])' AC_OUTPUT >"$WORK/tool/configure.ac"
	printf '%s\n' 'ACLOCAL_AMFLAGS = -I m4 --install' 'bin_PROGRAMS = tool' >"$WORK/tool/Makefile.am"
	echo 'int main(void) { return 0; }' >"$WORK/tool/tool.c"
	give ci . "$WORK/tool"
	as_user on ci 'set -e; cd ~/tool; git init -qb main; git add .; git commit -qm "Do nothing"; git tag v1.0; git clone -q --bare . ../tool.git' || fail "the CI has no repository"
	copy ci:tool.git "$1:."
	make_dist "$1"
}

# macros_planted MACHINE: the CI adds a macro, and calls it from one that autoreconf has installed. Its high serial keeps that file in place.
macros_planted() {
	as_user on ci 'set -e; cd ~/tool; echo "AC_DEFUN([HOST_SETUP], [echo planted])" >m4/host.m4
		sed -i "s/^# serial [0-9]*/# serial 99/" m4/pkg.m4; echo "AC_DEFUN([PKG_HOST], [HOST_SETUP])" >>m4/pkg.m4' || fail "the CI is not changed"
	make_dist "$1"
}

make_dist() {
	as_user on ci 'set -e; cd ~/tool; autoreconf --force --install; ./configure; make dist; mkdir -p ../tarballs; mv tool-1.0.tar.gz ../tarballs' &>"$WORK/logs/ci.dist" || fail "the CI has made no tarball"
	copy ci:tarballs "$1:."
}
