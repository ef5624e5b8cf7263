load("@rules_rust//rust:defs.bzl", "rust_binary", "rust_library", "rust_test")

rust_library(
    name = "price",
    srcs = ["price.rs"],
)

rust_binary(
    name = "till",
    srcs = ["till.rs"],
    deps = [":price"],
)

rust_test(
    name = "price_test",
    size = "small",
    crate = ":price",
)
