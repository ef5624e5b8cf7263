load("@rules_rust//rust:toolchain.bzl", "rust_stdlib_filegroup", "rust_toolchain")

rust_stdlib_filegroup(
    name = "std",
    srcs = glob(["lib/rustlib/*/lib/*"]),
)

rust_toolchain(
    name = "rust",
    binary_ext = "",
    default_edition = "2021",
    dylib_ext = ".so",
    exec_triple = "x86_64-unknown-linux-gnu",
    extra_exec_rustc_flags = ["-Copt-level=0"],
    rust_doc = "bin/rustdoc",
    rust_std = ":std",
    rustc = "bin/rustc",
    staticlib_ext = ".a",
    stdlib_linkflags = [],
    target_triple = "x86_64-unknown-linux-gnu",
    visibility = ["//visibility:public"],
)
