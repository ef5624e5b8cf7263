load("@bazel_lib//lib:copy_file.bzl", lib_copy_file = "copy_file")
load("@bazel_lib//lib:copy_to_directory.bzl", "copy_to_directory")
load("@bazel_skylib//rules:common_settings.bzl", "string_list_flag")
load("@bazel_skylib//rules:copy_directory.bzl", "copy_directory")
load("@bazel_skylib//rules:copy_file.bzl", "copy_file")
load("@bazel_skylib//rules:diff_test.bzl", "diff_test")
load("@bazel_skylib//rules:expand_template.bzl", "expand_template")
load("@bazel_skylib//rules:write_file.bzl", "write_file")
load(":rules.bzl", "exported", "script", "table")

package(default_visibility = ["//visibility:public"])

string_list_flag(
    name = "regions",
    build_setting_default = [],
)

table(
    name = "branches",
    rows = ":regions",
)

exported(
    name = "branches_abroad",
    src = ":branches",
)

expand_template(
    name = "notice",
    out = "notice.h",
    substitutions = {"{owner}": "the café"},
    template = "notice.h.in",
)

write_file(
    name = "expected",
    out = "expected.txt",
    content = [
        "north",
        "south",
        "",
    ],
)

diff_test(
    name = "branches_test",
    size = "small",
    file1 = ":branches",
    file2 = ":expected",
)

copy_file(
    name = "offices",
    src = ":branches",
    out = "offices.txt",
)

lib_copy_file(
    name = "stock_copy",
    src = "stock.txt",
    out = "copies/stock.txt",
)

copy_to_directory(
    name = "site",
    srcs = [
        ":offices",
        ":stock_copy",
    ],
)

copy_directory(
    name = "mirror",
    src = ":site",
    out = "mirrored",
)

# Only the data of the filegroup leads to this command.
genrule(
    name = "index",
    srcs = ["stock.txt"],
    outs = ["index.txt"],
    cmd = "cut -c1 $< >$@",
    tags = ["manual"],
)

filegroup(
    name = "stock",
    srcs = ["stock.txt"],
    data = [":index"],
)

filegroup(
    name = "sources_alone",
    srcs = ["stock.txt"],
)

script(
    name = "open",
    src = "open.in",
)
