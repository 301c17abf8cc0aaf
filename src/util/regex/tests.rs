use proptest::prelude::*;
use proptest::sample::select;

use super::*;
use crate::simulation::PosixRegex;

/// Valid and invalid syntax of POSIX, GNU and Perl. Back-references are missing, since maestro does not evaluate them.
const PIECES: &str = r"a a b d 1 - _ . ä , : ] } ( ( ) ) | ^ $ * + ? { [ {2} {1,2} {,1} {2,} {,} {0} {2,1} {} {1\,\02}
    {32768} \d \D \w \W \s \S \b \B \< \> \` \' \. \\ \( \{ \- \A \z \n \x61 \0 \ä (?i) (?: *? +? ++ & ~ #";
const MEMBERS: &str = r"a b d z 1 9 - - - ^ ] [ . ä \ \d \w \] && ~~ [:digit:] [:alpha:] [:space:] [:punct:] [:word:]
    [:^alpha:] [.a.] [.-.] [.ab.] [..] [=a=] [: :]";

fn words(list: &'static str, count: std::ops::Range<usize>) -> impl Strategy<Value = String> {
    let word = select(list.split_whitespace().collect::<Vec<_>>());
    proptest::collection::vec(word, count).prop_map(|words| words.concat())
}

fn expressions() -> impl Strategy<Value = String> {
    let part = prop_oneof![
        6 => words(PIECES, 1..2),
        1 => words(PIECES, 0..4).prop_map(|inner| format!("({inner})")),
        2 => words(MEMBERS, 1..5).prop_map(|members| format!("[{members}]")),
    ];
    proptest::collection::vec(part, 0..6).prop_map(|parts| parts.concat())
}

fn names() -> impl Strategy<Value = Vec<String>> {
    proptest::collection::vec(words(r"a a a b d A w 1 5 - _ . ä , : ] } ) \ ^ &", 0..5), 24)
        .prop_map(|names| names.into_iter().map(|name| name.replace('&', " ")).collect())
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(4_000))]

    #[test]
    fn pattern_agrees_with_regcomp(text in expressions(), names in names()) {
        let (pattern, posix) = (Pattern::new(&text), PosixRegex::new(&text));
        prop_assert_eq!(pattern.is_some(), posix.is_ok(), "`{}`: {:?}", text, posix);
        if let (Some(pattern), Ok(posix)) = (pattern, posix) {
            for name in names {
                prop_assert_eq!(pattern.is_match(&name), posix.is_match(&name), "`{}` on `{}`", text, name);
            }
        }
    }

    #[test]
    fn only_what_regcomp_rejects_is_an_error_and_the_rest_of_that_is_a_warning(text in expressions()) {
        if PosixRegex::new(&text).is_ok() {
            prop_assert_eq!(check(&text), Ok(()), "`{}`", text);
        } else if !text.contains("${") {
            prop_assert!(!warnings(&text).is_empty(), "`{}`", text);
        }
    }
}

proptest! {
    #[test]
    fn offsets_are_character_boundaries(text in prop_oneof!["\\PC{0,24}", expressions()]) {
        for problem in warnings(&text).into_iter().chain(check(&text).err()) {
            prop_assert!(text.is_char_boundary(problem.offset));
        }
    }
}

#[test]
fn syntax_errors_that_earlier_releases_accepted_are_warnings() {
    for text in ["a{", "{1}", "a{2,1}", "a$*", "a^+", r"\b?", "[z-a]", "[[:word:]]", r"\1", "(?i)${X}", "(${X}"] {
        assert_eq!((check(text), warnings(text).len()), (Ok(()), 1), "{text}");
    }
}

#[test]
fn syntax_that_means_the_same_in_perl_has_no_warning() {
    let all =
        r".* ^node-[0-9]+$ ^(a|b)+$ \w+\s\S\W\b [[:alpha:]] [a-z\.] [a-z\-] [\\d] \\d a\.b (a+)? \(?a a{${N}} ${d}?";
    for text in all.split(' ') {
        assert_eq!(warnings(text), [], "{text}");
    }
}

#[test]
fn back_reference_counts_as_a_possible_match() {
    assert!(matches_any(r"(a)\1", ["b"]));
}

#[test]
fn alternations_of_30_000_names_compile() {
    let names: Vec<String> = (0..30_000).map(|number| format!("node-{number}-411")).collect();
    let pattern = Pattern::any_of(names.chunks(250).map(|names| format!("^({})$", names.join("|")))).unwrap();
    assert!(names.iter().all(|name| pattern.is_match(name)));
    assert!(!pattern.is_match("node-30000-411"));
}
