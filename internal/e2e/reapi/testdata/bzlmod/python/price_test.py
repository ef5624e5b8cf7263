from python import price

assert price.of(6) == 42
