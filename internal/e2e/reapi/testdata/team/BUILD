load(":machine.bzl", "MACHINE", "RULES")

# Each output also gets a file of MACHINE, if the machine has it. So a bad machine poisons the cache.
[genrule(
    name = "g%d" % i,
    outs = ["%d.txt" % i],
    cmd = "(echo %d $${ROUND-}; cat %s/%d 2>/dev/null || true) > $@" % (i, MACHINE, i),
) for i in range(RULES)]

genrule(name = "root", outs = ["root.txt"], cmd = "(cat /which; ls /var 2>/dev/null || echo no var) > $@", tags = ["manual"])

genrule(
    name = "elsewhere",
    outs = ["elsewhere.txt"],
    cmd = "touch $@",
    exec_properties = {"container-image": "docker://registry.example/team/cc:2"},
    tags = ["manual"],
)

cc_library(name = "sum", srcs = ["sum.c"], hdrs = ["sum.h"])

cc_test(name = "timed", size = "medium", srcs = ["timed.c"], deps = [":sum"])

sh_test(name = "sharded", size = "medium", srcs = ["sharded.sh"], shard_count = 2)

sh_test(name = "failing", size = "medium", srcs = ["failing.sh"], tags = ["manual"])
