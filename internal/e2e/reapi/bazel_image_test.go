package reapi

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"gavel/internal/testkit/farmtest"
)

// addCompiler copies bash and this machine's C compiler into the working directory, with the libraries that they
// and their programs need, and with the headers of the source $0. Busybox gives all other tools.
// The image has no locale, so bash writes a warning into each log if the farm names one in LC_ALL.
const addCompiler = `set -e
mkdir -p usr/lib usr/lib64 && mv bin usr && ln -s usr/bin usr/lib usr/lib64 .
programs="$(command -v bash gcc as ld ld.gold ar) $(gcc -print-prog-name=cc1) $(gcc -print-prog-name=collect2)"
libraries=$(for l in liblto_plugin.so Scrt1.o crti.o crtn.o crtbeginS.o crtendS.o libgcc.a libgcc_s.so libgcc_s.so.1 libstdc++.so \
	libstdc++.so.6 libc.so libc_nonshared.a libm.so libm.so.6 libmvec.so.1; do gcc -print-file-name=$l; done)
for f in $programs $libraries $(ldd $programs | grep -o '[[:space:]]/[^ ]*') $(gcc -M -I "${0%/*/*}" "$0" | grep -o ' /usr/[^ ]*'); do
	f=$(realpath -s "$f") && mkdir -p ".${f%/*}" && { [ -e ".$f" ] || cp -L "$f" ".$f"; }
done
mkdir etc && echo nobody:x:65534:65534::/:/bin/sh >etc/passwd # for the whoami of Bazel's test-setup.sh
for tool in $(busybox --list); do [ -e "bin/$tool" ] || ln -s busybox "bin/$tool"; done
chmod -R a+rX .
`

// compilerImage returns the source of an image that builds and tests testdata/team.
func compilerImage(t *testing.T) string {
	t.Helper()
	source := farmtest.Busybox(t, "the image\n")
	c := exec.Command("bash", "-c", addCompiler, must(filepath.Abs("testdata/team/timed.c"))(t))
	c.Dir = strings.TrimPrefix(source, "dir:")
	if out, err := c.CombinedOutput(); err != nil {
		t.Fatalf("making an image with a compiler: %v: %s", err, out)
	}
	return source
}
