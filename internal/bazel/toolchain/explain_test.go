package toolchain

import (
	"strings"
	"testing"
)

const (
	inclusions7 = "\x1b[31m\x1b[1mERROR: \x1b[0m/w/BUILD:1:11: Compiling sum.c failed: absolute path inclusion(s) found in rule '//:sum':\r\n" +
		"the source file 'sum.c' includes the following non-builtin files with absolute paths (if these are builtin files, make sure these paths are in your toolchain):\r\n"
	inclusions4 = "ERROR: /w/BUILD:1:11: Compiling sum.c failed: undeclared inclusion(s) in rule '//:sum':\n" +
		"this rule is missing dependency declarations for the following files included by 'sum.c':\n"
)

func TestExplainNamesTheDifferenceAndTheCommand(t *testing.T) {
	for console, want := range map[string]string{
		inclusions7 + "  '/usr/lib/gcc/x86_64-linux-gnu/12/include/stddef.h'\r\n":                   "has read /usr/lib/gcc/x86_64-linux-gnu/12/include/stddef.h",
		inclusions4 + "  'own.h'\n  '/usr/include/c++/12/vector'\n":                                 "has read /usr/include/c++/12/vector",
		inclusions4 + "  '/usr/lib/llvm-14/lib/clang/14.0.6/include/stddef.h'\n":                    "has read /usr/lib/llvm-14/",
		"\x1b[0;31mAuto-Configuration Error:\x1b[0m Cannot find gcc or CC; either correct":          "has found none",
		"gavel: /usr/lib/llvm-19/bin/clang: not found in the sandbox. If the file exists":           "names /usr/lib/llvm-19/bin/clang,",
		"gavel: /usr/bin/x86_64-linux-gnu-gcc-16: not found in the sandbox.":                        "names /usr/bin/x86_64-linux-gnu-gcc-16,",
		"external/local_config_cc/cc_wrapper.sh: line 69: /opt/bin/clang: No such file or":          "names /opt/bin/clang,",
		"collect2: fatal error: cannot find 'ld'":                                                   "lacks the linker",
		"clang: error: invalid linker name in argument '-fuse-ld=/usr/bin/ld.lld'":                  "the option -fuse-ld=/usr/bin/ld.lld,",
		"gcc: \x1b[01;31m\x1b[Kerror: \x1b[m\x1b[Kunrecognized command-line option ‘-Wself-assign’": "the option -Wself-assign,",
		"clang: error: unknown argument: '-fno-canonical-system-headers'":                           "the option -fno-canonical-system-headers,",
		"/usr/bin/ld: unrecognized option '--start-lib'":                                            "the option --start-lib,",
		"gcc: error: unrecognized command-line option '-std=c++26'; did you mean":                   "does not know the option -std=c++26",
		"error: invalid value 'c++26' in '-std=c++26'":                                              "does not know the option -std=c++26",
	} {
		if got := Explain(console); !strings.Contains(got, want) || !strings.Contains(got, "\n  gavel bazelrc --toolchain") {
			t.Errorf("after\n%s\nthe advice is %q, want %q and the command", console, got, want)
		}
	}
}

func TestExplainBlamesNoCompilerForOrdinaryErrors(t *testing.T) {
	for _, console := range []string{
		"",
		"sum.c:3:1: error: expected ';' before '}' token\nIn file included from /usr/include/c++/12/vector:64,\n",
		"sum.c:1:10: fatal error: zlib.h: No such file or directory",
		"/usr/bin/ld.gold: error: cannot find -lfoo\ncollect2: error: ld returned 1 exit status",
		"gcc: error: unrecognized command-line option '-fnonsense'",
		"gcc: error: unrecognized command-line option '-std=cpp17'",
		"cc1: note: unrecognized command-line option '-Wno-free-nonheap-object' may have been intended to silence earlier diagnostics",
		"gavel: /usr/bin/tar: not found in the sandbox.",
		"gavel: bazel-out/k8-opt/bin/tools/cc: not found in the sandbox.",
		inclusions4 + "  'lib/own.h'\nTarget //:sum failed to build\n  '/usr/include/stdio.h'\n",
		inclusions7 + "  '/opt/vendor/include/vendor.h'\n",
	} {
		if got := Explain(console); got != "" {
			t.Errorf("after\n%s\nthe advice is %q", console, got)
		}
	}
}
