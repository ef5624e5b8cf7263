load("@rules_cc//cc:defs.bzl", "cc_binary")

cc_binary(
    name = "linter",
    srcs = ["linter.c"],
    tags = ["manual"],
    visibility = ["//visibility:public"],
)
