package shop;

public final class PriceTest {
  public static void main(String[] unused) {
    System.exit(Price.of(6) == 42 ? 0 : 1);
  }
}
