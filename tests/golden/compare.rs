//! Compares user-visible output with the golden files in this directory. `GOLDEN=write cargo test golden` updates them.

use std::path::Path;
use std::{env, fs};

/// Fails if `seen` differs from the golden file `name`.
pub fn compare(name: &str, seen: &str) {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/golden").join(name);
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
        "{}, line {}: expected{}\n  but users see{}\n  If that is right: GOLDEN=write cargo test golden, and read the difference.",
        path.display(),
        first + 1,
        from(&expected),
        from(&seen)
    );
}
