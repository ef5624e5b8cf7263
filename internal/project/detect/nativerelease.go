package detect

import (
	"fmt"
	"path"
	"strings"

	"gavel/internal/base/lazyregexp"
	"gavel/verify/diff"
)

// ownLibraries is the rpath that lets an installed program find the project's libraries, wherever the archive is
// unpacked.
const ownLibraries = "$ORIGIN/../lib"

const installNote = "the archive has the installed tree. Its programs start where it is unpacked, and `tar -C / --strip-components=1 -xf FILE` installs it"

// installRelease returns a release with one archive. steps must install the project into packDir.
func installRelease(p *Project, name, out string, steps ...string) *Release {
	return &Release{Jobs: []Job{binaryJob(name, out, steps...)}, Tools: p.Tools, Notes: []string{installNote}}
}

func (c *cmakeLists) release(p *Project) *Release {
	out := c.releaseDir(p)
	configure := "cmake -B /tmp/build -DCMAKE_BUILD_TYPE=Release -DCMAKE_INSTALL_PREFIX=/usr/local -DCMAKE_INSTALL_LIBDIR=lib"
	if c.shared { // CMake fails to set a search path in a static program
		configure += " -DCMAKE_INSTALL_RPATH='" + ownLibraries + "'"
	}
	r := installRelease(p, c.name, out, configure, `cmake --build /tmp/build -j "$(nproc)"`, "DESTDIR="+packDir+" cmake --install /tmp/build")
	if c.cpack {
		r.Notes = append(r.Notes, "the jobs make none of CPack's binary packages, such as .deb and .rpm")
	}
	if c.cpack && c.cpackSource {
		steps := []string{"cmake -B /tmp/build", "cpack --config /tmp/build/CPackSourceConfig.cmake -G TGZ -B /tmp/made"}
		r.Jobs = append(r.Jobs, sourceArchiveJob(out, append(steps, repackLines(out+"/"+sourceJob)...)...))
	}
	return r
}

var mesonName = lazyregexp.New(`\bproject\s*\(\s*'([^']+)'`)

// mesonRelease returns the release jobs of a Meson project. shared says whether the project has a shared library.
func mesonRelease(t *tree, p *Project, shared bool) *Release {
	out := t.releaseDir(p)
	setup := "meson setup --buildtype=release --prefix=/usr/local --libdir=lib /tmp/build"
	if shared {
		setup = "LDFLAGS='-Wl,-rpath," + ownLibraries + "' " + setup
	}
	r := installRelease(p, firstGroup(mesonName, t.text("meson.build")), out, setup, "meson install -C /tmp/build --destdir "+packDir)
	steps := []string{"meson setup /tmp/build", "meson dist -C /tmp/build --no-tests --allow-dirty --formats gztar", "mv /tmp/build/meson-dist /tmp/made"}
	r.Jobs = append(r.Jobs, sourceArchiveJob(out, append(steps, repackLines(out+"/"+sourceJob)...)...))
	r.Tools = withTools(r.Tools, "git")
	return r
}

var (
	autoconfName = lazyregexp.New(`(?m)^(?:AC_INIT\(\s*\[?(?:GNU )?|PACKAGE_TARNAME=')([\w.+-]+)`)
	usesLibtool  = lazyregexp.New(`LT_INIT|PROG_LIBTOOL|ltmain\.sh`)
)

// configureRelease returns the release jobs of a project with a configure script. prepare lists the steps before
// ./configure, and destdir says whether the Makefile supports DESTDIR.
func configureRelease(t *tree, p *Project, file string, prepare []string, destdir bool) *Release {
	out, text := t.releaseDir(p), t.text(file)
	steps := append(prepare[:len(prepare):len(prepare)], "./configure")
	install := "make install DESTDIR=" + packDir
	if !destdir {
		install = "make install prefix=" + packDir + "/usr/local"
	}
	build := append(steps[:len(steps):len(steps)], `make -j "$(nproc)"`, install)
	if usesLibtool.MatchString(text) {
		build = append([]string{"export LD_RUN_PATH='" + ownLibraries + "'"}, build...)
	}
	r := installRelease(p, strings.ToLower(firstGroup(autoconfName, text)), out, build...)
	if t.isFile("Makefile.am") {
		r.Jobs = append(r.Jobs, sourceArchiveJob(out, append(steps,
			fmt.Sprintf(`TAR_OPTIONS="%s" make dist`, strings.TrimPrefix(diff.SteadyTar, "tar ")),
			"mkdir -p "+out+"/"+sourceJob,
			"mv $(make -s --eval 'names:; @echo $(DIST_ARCHIVES)' names) "+out+"/"+sourceJob,
		)...))
	}
	return r
}

// release returns the release jobs of a C or C++ project whose Makefile has an install target that supports DESTDIR.
func (m *makefile) release(p *Project) *Release {
	steps := []string{"make", "make install DESTDIR=" + packDir}
	if strings.Contains(m.text, "-shared") {
		steps = append([]string{"export LD_RUN_PATH='" + ownLibraries + "'"}, steps...)
	}
	name := ""
	if made := m.outputs(); len(made) > 0 {
		name, _, _ = strings.Cut(path.Base(made[0]), ".")
	}
	return installRelease(p, name, m.releaseDir(p), steps...)
}

// firstGroup returns what the first group of a pattern matches in a text, or "".
func firstGroup(pattern *lazyregexp.Regexp, text string) string {
	if m := pattern.FindStringSubmatch(text); m != nil {
		return m[1]
	}
	return ""
}
