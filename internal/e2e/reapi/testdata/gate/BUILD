load(":rules.bzl", "expand", "tree")

genrule(name = "answer", srcs = ["answer.txt"], outs = ["answer.h"], cmd = "echo \"#define ANSWER $$(cat $<)\" >$@")

cc_library(name = "lib", srcs = ["lib.cc"], hdrs = [":answer"], include_prefix = "lib")

cc_binary(name = "app", srcs = ["app.cc"], deps = [":lib"])

cc_test(name = "cc_test", srcs = ["app.cc"], deps = [":lib"])

genrule(name = "stamp", outs = ["stamp.txt"], cmd = "grep BUILD_EMBED_LABEL bazel-out/stable-status.txt >$@", stamp = 1)

# A command makes the template, and Bazel expands it.
genrule(name = "template", outs = ["template.txt"], cmd = "echo 'hello, {name}' >$@")

expand(name = "greeting", template = ":template")

tree(name = "directory", cmd = "mkdir -p $1/sub && echo here >$1/sub/file && touch $1/empty && ln -s sub/file $1/link")

tree(name = "nothing", cmd = "mkdir -p $1")

# Bazel compiles each file of this directory, and the graph has none of those commands.
tree(name = "sources", cmd = "mkdir -p $1 && echo 'int main() {}' >$1/main.cc", suffix = ".cc")

cc_binary(name = "generated", srcs = [":sources"])

genrule(name = "empty", outs = ["empty.txt"], cmd = "touch $@")

# The test makes the file "forged" beside the workspace, where only a local command sees it.
genrule(name = "notes", srcs = ["notes.in"], outs = ["notes.txt"], cmd = "cat FORGED >$@ 2>/dev/null || sort $< >$@", tags = [])

sh_binary(name = "packer", srcs = ["pack.sh"], data = [":empty"])

genrule(
    name = "package",
    srcs = [":app", ":generated", ":stamp", ":greeting", ":directory", ":nothing", ":notes"],
    outs = ["package.txt"],
    cmd = "$(location :packer) $(SRCS) >$@",
    tools = [":packer"],
)

py_test(name = "py_test", srcs = ["py_test.py"], data = [":greeting"])

sh_test(name = "sh_test", srcs = ["sh_test.sh"], data = [":app", ":directory", ":notes"])

py_runtime(name = "python", interpreter_path = "/usr/bin/python3", python_version = "PY3", stub_shebang = "#!/usr/bin/python3")

sh_test(name = "manual_test", srcs = ["sh_test.sh"], tags = ["manual"])
