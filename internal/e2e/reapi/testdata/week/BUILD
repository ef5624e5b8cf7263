load(":rules.bzl", "link", "listing", "shell", "text_flag", "tree")
load(":branch.bzl", "BRANCH", "DICE", "NOTES_TAGS", "SECRET")

genrule(name = "answer", srcs = ["answer.txt"], outs = ["answer.h"], cmd = "echo \"#define ANSWER $$(cat $<)\" >$@")

cc_binary(name = "app", srcs = ["app.cc", ":answer"])

genrule(name = "said", srcs = [":app"], outs = ["said.txt"], cmd = "$< >$@")

# A command makes this tool.
genrule(name = "tool", srcs = ["tool.in"], outs = ["tool.sh"], cmd = "(echo '#!/bin/sh'; cat $<) >$@", executable = True)

genrule(name = "quoted", srcs = ["words.txt"], outs = ["quoted.txt"], cmd = "$(location :tool) <$< >$@", tools = [":tool"])

# Skylib's copy_file does this.
shell(name = "settings", srcs = ["settings.in"], cmd = "cp $2 $1", mnemonic = "CopyFile", requirements = ["no-remote", "no-cache"])

shell(name = "variables", cmd = "echo \"${COLOUR:-none} ${FLAVOUR:-none} ${SHIFT:-none}\" >$1")

# Bazel 4 sends a command's UTF-8 encoded twice, so the output has none of it.
shell(name = "branch", cmd = "echo %s >$1 # Grüße" % BRANCH)

text_flag(name = "edition", build_setting_default = "e000")

listing(name = "listing", edition = ":edition")

tree(name = "directory", srcs = ["words.txt"], cmd = "mkdir -p $1/sub && cp $2 $1/sub/words && touch $1/empty")

# Only a local command sees the file SECRET.
genrule(name = "notes", srcs = ["notes.in"], outs = ["notes.txt"], cmd = "cat %s >$@ 2>/dev/null || cat $< >$@" % SECRET, tags = NOTES_TAGS)

link(name = "latest", to = ":notes")

shell(name = "package", srcs = [":said", ":quoted", ":settings", ":variables", ":branch", ":listing", ":notes"], cmd = "out=$1; shift; cat \"$@\" >$out")

py_binary(name = "reader", srcs = ["reader.py"], data = [":package"])

py_test(name = "py_test", srcs = ["py_test.py"], data = [":quoted"])

sh_test(name = "sh_test", srcs = ["sh_test.sh"], data = ["verdict.txt", ":directory", ":manual_test"])

sh_test(name = "tagged_test", srcs = ["tagged_test.sh"], data = [":package"], tags = ["integration"])

sh_test(name = "manual_test", srcs = ["manual_test.sh"], tags = ["manual"])

[shell(name = name, cmd = "head -c 16 /dev/urandom >$1") for name in DICE]

shell(name = "endless", cmd = "sleep 600; touch $1", tags = ["manual"])

py_runtime(name = "python", interpreter_path = "/usr/bin/python3", python_version = "PY3", stub_shebang = "#!/usr/bin/python3")
