load("@rules_proto//proto:defs.bzl", "proto_library")
load("@rules_python//python:defs.bzl", "py_test")
load("@rules_python//python:proto.bzl", "py_proto_library")

proto_library(
    name = "item",
    srcs = ["item.proto"],
)

proto_library(
    name = "order",
    srcs = ["order.proto"],
    deps = [":item"],
)

py_proto_library(
    name = "order_py",
    deps = [":order"],
)

py_test(
    name = "order_test",
    size = "small",
    srcs = ["order_test.py"],
    deps = [":order_py"],
)
