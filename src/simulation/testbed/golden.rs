//! Compares user-visible output with files in the repository. With `GOLDEN=write`, a test updates its files instead.

use std::path::Path;
use std::{env, fs};

/// Fails if `seen` differs from the file `name` in `tests/golden`.
pub fn compare(name: &str, seen: &str) {
    compare_file(&format!("tests/golden/{name}"), seen);
}

/// Fails if `seen` differs from a file, whose path is relative to the repository.
pub fn compare_file(path: &str, seen: &str) {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join(path);
    if env::var_os("GOLDEN").is_some_and(|wanted| wanted == "write") {
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        return fs::write(&path, seen).unwrap();
    }
    let expected = fs::read_to_string(&path).unwrap_or_default();
    let (expected, seen): (Vec<&str>, Vec<&str>) = (expected.lines().collect(), seen.lines().collect());
    let Some(first) = (0..expected.len().max(seen.len())).find(|line| expected.get(*line) != seen.get(*line)) else {
        return;
    };
    let from =
        |lines: &[&str]| lines.iter().skip(first).take(5).map(|line| format!("\n    {line}")).collect::<String>();
    panic!(
        "{}, line {}: expected{}\n  but users see{}\n  If that is right, run the test with GOLDEN=write.",
        path.display(),
        first + 1,
        from(&expected),
        from(&seen)
    );
}
