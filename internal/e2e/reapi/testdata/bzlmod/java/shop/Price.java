package shop;

public final class Price {
  static int of(int items) {
    return 7 * items;
  }

  public static void main(String[] items) {
    System.out.println("Java: " + of(items.length));
  }
}
