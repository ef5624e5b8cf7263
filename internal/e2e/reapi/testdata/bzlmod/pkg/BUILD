load("@rules_pkg//pkg:deb.bzl", "pkg_deb")
load("@rules_pkg//pkg:mappings.bzl", "pkg_files")
load("@rules_pkg//pkg:tar.bzl", "pkg_tar")
load("@rules_pkg//pkg:zip.bzl", "pkg_zip")

pkg_files(
    name = "programs",
    srcs = [
        "//cc:till.stripped",
        "//java:till_deploy.jar",
    ],
    prefix = "usr/lib/shop",
)

pkg_tar(
    name = "tar",
    srcs = [
        ":programs",
        "//data:mirror",
    ],
)

pkg_zip(
    name = "zip",
    srcs = [":programs"],
)

pkg_deb(
    name = "deb",
    data = ":tar",
    description = "A shop",
    maintainer = "The shop <shop@example.com>",
    package = "shop",
    version = "1",
)
