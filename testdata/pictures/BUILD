# The builds of make pictures. They use the WORKSPACE of testdata/bazel.

# It has a compile error between 200 warnings and 20 more.
cc_library(name = "checkout", srcs = ["checkout.c"], hdrs = ["config.h"], copts = ["-ftrack-macro-expansion=0"], linkstatic = True)

# It has an analysis error.
cc_library(name = "invoice", deps = [":taxes"], linkstatic = True)

# One of its 300 cases fails.
cc_test(name = "price_test", srcs = ["price_test.cc"], linkopts = ["-lgtest_main", "-lgtest", "-pthread"], linkstatic = True)

# Each of 39 sources includes config.h, and one more action makes the archive.
[genrule(
    name = "source%d" % i,
    outs = ["part%d.c" % i],
    cmd = "printf '#include \"config.h\"\\nconst char *part%d(void) { return CURRENCY; }\\n' >$@" % i,
) for i in range(39)]
cc_library(name = "parts", srcs = ["part%d.c" % i for i in range(39)], hdrs = ["config.h"], linkstatic = True)

# A chain of 12 actions, and three actions beside it.
[genrule(
    name = "chapter%d" % i,
    srcs = ["chapter%d.txt" % (i - 1)] if i > 1 else [],
    outs = ["chapter%d.txt" % i],
    cmd = "sleep %s; { cat /dev/null $(SRCS); echo %d; } >$@" % (["0.6", "1", "2"][i % 3], i),
) for i in range(1, 12)]
[genrule(name = name, outs = [name + ".txt"], cmd = "sleep 1; echo %s >$@" % name) for name in ["cover", "index", "licence"]]
genrule(name = "manual", srcs = ["cover.txt", "chapter11.txt", "index.txt", "licence.txt"], outs = ["manual.txt"], cmd = "cat $(SRCS) >$@")

# make pictures writes VERSION.
genrule(name = "release", srcs = ["VERSION", "config.h"], outs = ["release.tar"], cmd = "tar --mtime=@0 --owner=0 --group=0 -chf $@ $(SRCS)")
