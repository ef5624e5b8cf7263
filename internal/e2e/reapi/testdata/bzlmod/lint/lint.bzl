"""A linter as an aspect. Its tool is built, and no target depends on that tool."""

def _lint(target, ctx):
    if ctx.rule.kind not in ["py_library", "sh_library"]:
        return []
    report = ctx.actions.declare_file(target.label.name + ".lint")
    sources = ctx.rule.files.srcs
    ctx.actions.run(executable = ctx.executable._linter, arguments = [f.path for f in [report] + sources], inputs = sources, outputs = [report], mnemonic = "Lint")
    return [OutputGroupInfo(lint = depset([report]))]

lint = aspect(_lint, attrs = {"_linter": attr.label(default = "//lint:linter", executable = True, cfg = "exec")})
