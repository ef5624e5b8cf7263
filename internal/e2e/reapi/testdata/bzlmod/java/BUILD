load("@rules_java//java:defs.bzl", "java_binary", "java_library", "java_test")

java_library(
    name = "price",
    srcs = ["shop/Price.java"],
    resources = ["shop/currency.txt"],
)

java_binary(
    name = "till",
    main_class = "shop.Price",
    visibility = ["//visibility:public"],
    runtime_deps = [":price"],
)

java_test(
    name = "price_test",
    size = "small",
    srcs = ["shop/PriceTest.java"],
    jvm_flags = ["-XX:TieredStopAtLevel=1"],
    main_class = "shop.PriceTest",
    use_testrunner = False,
    deps = [":price"],
)
