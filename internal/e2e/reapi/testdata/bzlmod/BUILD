alias(
    name = "till",
    actual = "//cc:till",
)

test_suite(
    name = "smoke",
    tests = [
        "//cc:price_test",
        "//python:price_test",
    ],
)
