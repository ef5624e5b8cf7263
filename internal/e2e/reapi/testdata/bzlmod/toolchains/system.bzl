"""A repository of files that Debian's packages have installed."""

def _system(ctx):
    for name, pattern in ctx.attr.links.items():
        found = ctx.execute(["sh", "-c", "ls -dv " + pattern])
        if found.return_code:
            fail(found.stderr)
        ctx.symlink(found.stdout.splitlines()[-1], name)
    ctx.symlink(ctx.attr.build_file, "BUILD")

system = repository_rule(_system, attrs = {"build_file": attr.label(), "links": attr.string_dict()})
