#include <gtest/gtest.h>

static int total(int count) { return count * 499 - (count == 137); }

struct Price : testing::Test {
	int count;
	explicit Price(int count) : count(count) {}
	void TestBody() override { EXPECT_EQ(total(count), count * 499); }
};

static const bool registered = [] {
	for (int n = 1; n <= 300; n++) {
		std::string name = "Of" + std::to_string(n) + "Items";
		testing::RegisterTest("Price", name.c_str(), nullptr, nullptr, __FILE__, __LINE__, [n] { return new Price(n); });
	}
	return true;
}();
