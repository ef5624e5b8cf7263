load("@rules_cc//cc:defs.bzl", "cc_binary", "cc_library", "cc_test")
load("//data:rules.bzl", "sources")

sources(
    name = "rates",
    lines = ["int unit_price() { return 7; }"],
)

cc_library(
    name = "price",
    srcs = [
        "price.cc",
        ":rates",
        "//data:notice.h",
    ],
    hdrs = ["price.h"],
    strip_include_prefix = ".",
)

cc_binary(
    name = "till",
    srcs = ["till.c"],
    visibility = ["//visibility:public"],
    deps = [":price"],
)

cc_binary(
    name = "till_for_windows",
    srcs = ["till.c"],
    target_compatible_with = ["@platforms//os:windows"],
    deps = [":price"],
)

cc_test(
    name = "price_test",
    size = "small",
    srcs = ["price_test.c"],
    deps = [":price"],
)
