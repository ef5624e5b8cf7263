load("@rules_python//python:defs.bzl", "py_binary", "py_library", "py_test")
load("//data:rules.bzl", "link")

link(
    name = "interpreter",
    to = "/usr/bin/python3",
)

py_library(
    name = "price",
    srcs = ["price.py"],
)

py_binary(
    name = "till",
    srcs = ["till.py"],
    data = [
        ":interpreter",
        "//data:branches",
    ],
    deps = [":price"],
)

py_test(
    name = "price_test",
    size = "small",
    srcs = ["price_test.py"],
    deps = [":price"],
)

filegroup(
    name = "till_zip",
    srcs = [":till"],
    output_group = "python_zip_file",
)
