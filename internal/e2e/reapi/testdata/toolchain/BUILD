cc_library(
    name = "sum",
    srcs = ["sum.c"],
    hdrs = ["sum.h"],
)

cc_binary(
    name = "libshared.so",
    linkshared = True,
    srcs = [
        "sum.c",
        "sum.h",
    ],
)

cc_binary(
    name = "report",
    srcs = ["report.cc"],
    deps = [":sum"],
)

# Bazel links a test's libraries dynamically.
cc_test(
    name = "sum_test",
    srcs = ["sum_test.cc"],
    deps = [":sum"],
)

cc_test(
    name = "shared_test",
    srcs = [
        "sum.h",
        "sum_test.cc",
        ":libshared.so",
    ],
)

# The tool is built for the execution platform, and the other program for the target platform.
genrule(
    name = "reports",
    srcs = [":report"],
    outs = ["reports.txt"],
    cmd = "$(location :report) >$@; $(location :tool) >>$@",
    tools = [":tool"],
)

cc_binary(
    name = "tool",
    srcs = ["report.cc"],
    deps = [":sum"],
)

cc_library(
    name = "broken",
    srcs = ["broken.c"],
    tags = ["manual"],
)
