load("@rules_shell//shell:sh_binary.bzl", "sh_binary")
load("@rules_shell//shell:sh_library.bzl", "sh_library")
load("@rules_shell//shell:sh_test.bzl", "sh_test")

sh_library(
    name = "price",
    srcs = ["price.sh"],
)

sh_binary(
    name = "till",
    srcs = ["till.sh"],
    deps = [":price"],
)

sh_binary(
    name = "traced",
    srcs = ["traced.sh"],
    visibility = ["//visibility:public"],
)

sh_test(
    name = "till_test",
    size = "small",
    srcs = ["till_test.sh"],
    data = [
        ":till",
        "//cc:till",
    ],
    shard_count = 2,
)
