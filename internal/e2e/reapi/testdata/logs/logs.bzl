"""A rule that builds a library and keeps a log with times, as cmake() of rules_foreign_cc does."""

def _library(ctx):
    source = ctx.actions.declare_file(ctx.label.name + ".src")
    lib = ctx.actions.declare_file(ctx.label.name + "/lib.a")
    log = ctx.actions.declare_file(ctx.label.name + "_foreign_cc/CMake.log")
    ctx.actions.run_shell(outputs = [source], command = "echo code >" + source.path)
    ctx.actions.run_shell(
        inputs = [source],
        outputs = [lib, log],
        command = "cp %s %s; echo done after $(od -An -N8 -tu8 /dev/urandom) ns >%s" % (source.path, lib.path, log.path),
    )
    return [
        DefaultInfo(files = depset([lib] + ([log] if ctx.attr.ships_log else []))),
        OutputGroupInfo(logs = [log]),
    ]

library = rule(_library, attrs = {"ships_log": attr.bool()})
