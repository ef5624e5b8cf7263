fn main() {
    println!("Rust: {}", price::of(std::env::args().count() - 1));
}
