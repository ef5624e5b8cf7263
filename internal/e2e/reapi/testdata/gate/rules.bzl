def _expand(ctx):
    out = ctx.actions.declare_file(ctx.label.name + ".txt")
    ctx.actions.expand_template(template = ctx.file.template, output = out, substitutions = {"{name}": "world"})
    return DefaultInfo(files = depset([out]), runfiles = ctx.runfiles([out]))

expand = rule(_expand, attrs = {"template": attr.label(allow_single_file = True)})

def _tree(ctx):
    out = ctx.actions.declare_directory(ctx.label.name + ctx.attr.suffix)
    ctx.actions.run_shell(outputs = [out], arguments = [out.path], command = ctx.attr.cmd)
    return DefaultInfo(files = depset([out]), runfiles = ctx.runfiles([out]))

tree = rule(_tree, attrs = {"cmd": attr.string(), "suffix": attr.string()})
