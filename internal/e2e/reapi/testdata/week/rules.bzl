def _run(ctx, out):
    ctx.actions.run_shell(
        inputs = ctx.files.srcs,
        outputs = [out],
        arguments = [f.path for f in [out] + ctx.files.srcs],
        command = ctx.attr.cmd,
        mnemonic = ctx.attr.mnemonic,
        execution_requirements = {name: "1" for name in ctx.attr.requirements},
        use_default_shell_env = True,
    )
    return DefaultInfo(files = depset([out]), runfiles = ctx.runfiles([out]))

_ATTRS = {
    "srcs": attr.label_list(allow_files = True),
    "cmd": attr.string(),
    "mnemonic": attr.string(default = "Shell"),
    "requirements": attr.string_list(),
}

def _shell(ctx):
    return _run(ctx, ctx.actions.declare_file(ctx.label.name + ".txt"))

shell = rule(_shell, attrs = _ATTRS)

def _tree(ctx):
    return _run(ctx, ctx.actions.declare_directory(ctx.label.name))

tree = rule(_tree, attrs = _ATTRS)

Text = provider(fields = ["value"])

def _text_flag(ctx):
    return Text(value = ctx.build_setting_value)

text_flag = rule(_text_flag, build_setting = config.string(flag = True))

# The edition is only in the parameter file.
def _listing(ctx):
    out = ctx.actions.declare_file(ctx.label.name + ".txt")
    parameters = ctx.actions.args().add(ctx.attr.edition[Text].value).add("two words")
    parameters.use_param_file("%s", use_always = True)
    ctx.actions.run_shell(
        outputs = [out],
        arguments = [ctx.actions.args().add(out), parameters],
        command = "cat $2 >$1",
        mnemonic = "Listing",
        execution_requirements = {"supports-path-mapping": "1"},
    )
    return DefaultInfo(files = depset([out]))

listing = rule(_listing, attrs = {"edition": attr.label()})

# Bazel 4 resolves a link's target from the execution root.
def _link(ctx):
    out = ctx.actions.declare_symlink(ctx.label.name + ".txt")
    ctx.actions.symlink(output = out, target_path = ctx.file.to.basename if hasattr(ctx.label, "repo_name") else ctx.file.to.path)
    return DefaultInfo(files = depset([out, ctx.file.to]))

link = rule(_link, attrs = {"to": attr.label(allow_single_file = True)})
