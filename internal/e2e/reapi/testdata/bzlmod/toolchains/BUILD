load("@rules_java//toolchains:default_java_toolchain.bzl", "BASE_JDK9_JVM_OPTS", "default_java_toolchain")
load("@rules_python//python:defs.bzl", "py_runtime", "py_runtime_pair")

java_runtime(
    name = "jdk",
    java_home = "/usr/lib/jvm/default-java",
)

[toolchain(
    name = "jdk_as_" + kind,
    toolchain = ":jdk",
    toolchain_type = "@bazel_tools//tools/jdk:%s_toolchain_type" % kind,
) for kind in [
    "bootstrap_runtime",
    "runtime",
]]

default_java_toolchain(
    name = "javac",
    java_runtime = ":jdk",
    jvm_opts = BASE_JDK9_JVM_OPTS + [
        "-XX:TieredStopAtLevel=1",
        "-XX:+UseSerialGC",
    ],
    source_version = "21",
    target_version = "21",
)

py_runtime(
    name = "python3",
    interpreter_path = "/usr/bin/python3",
    python_version = "PY3",
)

py_runtime_pair(
    name = "pythons",
    py3_runtime = ":python3",
)

toolchain(
    name = "python",
    toolchain = ":pythons",
    toolchain_type = "@bazel_tools//tools/python:toolchain_type",
)

toolchain(
    name = "rust",
    toolchain = "@system_rust//:rust",
    toolchain_type = "@rules_rust//rust:toolchain_type",
)
