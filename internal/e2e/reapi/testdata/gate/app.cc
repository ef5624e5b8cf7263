int answer();

int main() { return answer() > 0 ? 0 : 1; }
