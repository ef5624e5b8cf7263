"""Rules of the kind that a workspace writes itself."""

load("@bazel_skylib//rules:common_settings.bzl", "BuildSettingInfo")

def _table(ctx):
    rows = ctx.actions.declare_file(ctx.label.name + ".rows")
    table = ctx.actions.declare_file(ctx.label.name + ".txt")
    checked = ctx.actions.declare_file(ctx.label.name + ".checked")
    ctx.actions.write(rows, "\n".join(ctx.attr.rows[BuildSettingInfo].value) + "\n")
    ctx.actions.run_shell(inputs = [rows], outputs = [table], command = "sort %s >%s" % (rows.path, table.path), mnemonic = "SortRows")
    ctx.actions.run_shell(inputs = [table], outputs = [checked], command = "sort -cu %s && cksum <%s >%s" % (table.path, table.path, checked.path), mnemonic = "ValidateRows")
    return [DefaultInfo(files = depset([table])), OutputGroupInfo(_validation = depset([checked]))]

table = rule(_table, attrs = {"rows": attr.label()}, doc = "Sorts the values of a list flag. A validation refuses equal rows.")

def _script(ctx):
    program = ctx.actions.declare_file(ctx.label.name)
    ctx.actions.run_shell(inputs = [ctx.file.src], outputs = [program], command = "(echo '#!/bin/sh'; cat %s) >%s" % (ctx.file.src.path, program.path), mnemonic = "MakeScript")
    return DefaultInfo(executable = program, files = depset([ctx.file.src]))

script = rule(_script, attrs = {"src": attr.label(allow_single_file = True)}, executable = True, doc = "A program that is not among its rule's files.")

def _sources(ctx):
    directory = ctx.actions.declare_directory(ctx.label.name + ".cc")
    args = ctx.actions.args()
    args.add_all(ctx.attr.lines)
    args.set_param_file_format("multiline")
    args.use_param_file("%s", use_always = True)
    ctx.actions.run_shell(outputs = [directory], arguments = [args], command = "cp $1 %s/generated.cc" % directory.path, mnemonic = "GenerateSources")
    return DefaultInfo(files = depset([directory]))

sources = rule(_sources, attrs = {"lines": attr.string_list()}, doc = "A directory of C++ sources, which the graph cannot list.")

def _link(ctx):
    link = ctx.actions.declare_symlink(ctx.label.name)
    ctx.actions.symlink(output = link, target_path = ctx.attr.to)
    return DefaultInfo(files = depset([link]))

link = rule(_link, attrs = {"to": attr.string()}, doc = "A link to a path, as virtual environments of Python have.")

def _export(_settings, _attr):
    return {"//data:regions": ["overseas"]}

def _exported(ctx):
    return DefaultInfo(files = depset(ctx.files.src))

exported = rule(
    _exported,
    attrs = {"src": attr.label()},
    cfg = transition(implementation = _export, inputs = [], outputs = ["//data:regions"]),
    doc = "A target that changes its own configuration.",
)
