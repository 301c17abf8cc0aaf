//! The example scripts for `--notify` pass names on as text, within the size limits of mail and chat servers.

use std::collections::BTreeSet;
use std::io::{Read, Write};
use std::net::TcpListener;

use serde_json::{Value, json};

use crate::sandbox::{Sandbox, assert_no_control_characters};

/// The limit of RFC 5322, without the line ending.
const MAX_MAIL_LINE_BYTES: usize = 998;

const MAX_CHAT_CHARACTERS: usize = 4000;

const CODE: &str = "SAMPLER_DOWN";

/// Delivers a notification that has `text` in every required field.
fn deliver(script: &str, text: &str) -> String {
    let notification =
        json!({ "cluster": text, "event": "begins", "tone": "alarm", "what": text, "doing": text, "names": text });
    deliver_json(script, &notification)
}

/// The standard input of the program with which `script` delivers a notification.
fn deliver_json(script: &str, notification: &Value) -> String {
    let sandbox = Sandbox::new();
    sandbox.stub("curl", "cat");
    sandbox.stub("sendmail", "cat");
    sandbox.write("notification", notification.to_string());
    let outcome =
        sandbox.run(&format!("SENDMAIL=sendmail CHAT_URL=unused \"$REPOSITORY\"/config/{script} < notification"));
    outcome.assert(0, &[]);
    outcome.stdout
}

/// A notification about a problem that has changed, with `text` as its description and advice.
fn change(text: &str, names: &str, over: &str) -> Value {
    json!({
        "cluster": "orion", "event": "changes", "code": CODE, "tone": "alarm",
        "what": text, "doing": text, "names": names, "over": over,
    })
}

/// Names that cannot be abbreviated to a range.
fn scattered(prefix: &str, count: usize) -> Vec<String> {
    (0..count).map(|number| format!("{prefix}{number}-node{}", number * 7)).collect()
}

/// Texts without a place to break a line, in characters of 2, 3 and 4 bytes.
fn unbroken_texts() -> [String; 3] {
    ["é", "計", "𠮷"].map(|character| character.repeat(3000))
}

/// The body of the mail for a notification. Asserts that no line of the mail is too long.
#[track_caller]
fn mail_body(notification: &Value) -> String {
    let mail = deliver_json("mail.sh", notification);
    let longest = mail.lines().map(str::len).max().unwrap();
    assert!(longest <= MAX_MAIL_LINE_BYTES, "a line has {longest} bytes");
    mail.split_once("\n\n").unwrap().1.to_owned()
}

/// The chat message for a notification. Asserts that the message is not too long.
#[track_caller]
fn chat_text(notification: &Value) -> String {
    let message: Value = serde_json::from_str(&deliver_json("chat.sh", notification)).unwrap();
    let text = message["text"].as_str().unwrap();
    let length = text.chars().count();
    assert!(length < MAX_CHAT_CHARACTERS, "the message has {length} characters");
    text.to_owned()
}

#[test]
fn mail_about_many_daemons_has_short_lines_and_every_name() {
    for count in [100, 5000] {
        let down = scattered("down", count);
        let over = scattered("over", count);
        let body = mail_body(&change(&scattered("text", count).join(","), &down.join(","), &over.join(",")));
        let words: BTreeSet<&str> = body.split([' ', ',', '\n']).collect();
        let missing = down.iter().chain(&over).find(|name| !words.contains(name.as_str()));
        assert_eq!(missing, None, "of {count} names");
        assert!(words.contains(CODE), "{body:.2000}");
    }
}

#[test]
fn mail_with_long_non_ascii_text_is_complete_with_short_lines() {
    for text in unbroken_texts() {
        let body = mail_body(&change(&text, &text, &text));
        assert_eq!(body.replace('\n', "").matches(&text).count(), 4, "{body:.2000}");
    }
}

#[test]
fn chat_message_about_many_daemons_is_short_with_code_and_first_names() {
    for count in [100, 5000] {
        let down = scattered("down", count);
        let over = scattered("over", count);
        let text = chat_text(&change(&scattered("text", count).join(","), &down.join(","), &over.join(",")));
        for part in [CODE, &down[..10].join(","), &over[..10].join(",")] {
            assert!(text.contains(part), "no {part} in {text}");
        }
    }
}

#[test]
fn chat_message_with_long_non_ascii_or_escaped_text_is_short_with_code() {
    for long in unbroken_texts().into_iter().chain(["&".repeat(3000)]) {
        let text = chat_text(&change(&long, &long, &long));
        assert!(text.contains(CODE), "{text}");
    }
}

#[test]
fn chat_message_has_no_mentions_or_links() {
    let message: Value = serde_json::from_str(&deliver("chat.sh", "<!channel> <x|y> a&b @here root@allan")).unwrap();
    let text = "&lt;!channel&gt; &lt;x|y&gt; a&amp;b @\u{200b}here root@allan";
    assert_eq!(message["text"], format!("CRITICAL: {text} ({text})\n{text}\n{text}"));
}

#[test]
fn mail_has_no_control_characters_or_added_headers() {
    let mail = deliver("mail.sh", "né\u{1b}[2J\u{9b}\r\nBcc: other\n.\nend");
    assert_no_control_characters(&mail);
    let (headers, body) = mail.split_once("\n\n").unwrap();
    assert_eq!(headers.lines().count(), 5, "{mail}");
    assert!(headers.contains("Subject: CRITICAL: né [2J") && body.lines().all(|line| line != "."), "{mail}");
}

#[test]
fn chat_url_is_not_an_argument_of_curl() {
    let sandbox = Sandbox::new();
    sandbox.stub("curl", r#"echo "$*"; cat <&3 >&2"#);
    sandbox.write("notification", change("a test", "", "").to_string());
    let outcome = sandbox.run("CHAT_URL=http://chat/hunter2 \"$REPOSITORY\"/config/chat.sh < notification");
    assert!(!outcome.stdout.contains("hunter2"), "{}", outcome.stdout);
    outcome.assert(0, &[r#"url = "http://chat/hunter2""#]);
}

#[test]
fn mail_goes_to_each_recipient_by_smtp() {
    let sandbox = Sandbox::new();
    sandbox.stub("curl", r#"echo "$@"; cat"#);
    sandbox.write("notification", change("top is down", "", "").to_string());
    let sent = sandbox
        .run("SMTP_URL=smtp://mail MAIL_TO='root, ops@site' \"$REPOSITORY\"/config/mail.sh < notification")
        .stdout;
    assert!(sent.contains("--mail-rcpt root@localhost --mail-rcpt ops@site --upload-file - smtp://mail\n"), "{sent}");
    assert!(sent.contains("\nSubject: CRITICAL: top is down\n"), "{sent}");
}

#[test]
fn each_mail_has_a_date_and_its_own_id() {
    let header =
        |name: &str| deliver("mail.sh", "a test").lines().find_map(|line| line.strip_prefix(name).map(str::to_owned));
    let date = header("Date: ").unwrap();
    assert!(regex::Regex::new(r"^\w{3}, \d\d \w{3} \d{4} [\d:]{8} [+-]\d{4}$").unwrap().is_match(&date), "{date}");
    assert_ne!(header("Message-ID: <").unwrap(), header("Message-ID: <").unwrap());
}

#[test]
fn chat_server_that_redirects_has_not_taken_the_message() {
    for (status, is_delivered) in [("200 OK", true), ("302 Found", false)] {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap();
        std::thread::spawn(move || {
            let (mut stream, _) = listener.accept().unwrap();
            write!(stream, "HTTP/1.1 {status}\r\nLocation: /login\r\nContent-Length: 0\r\n\r\n").unwrap();
            let _until_closed = stream.read_to_end(&mut Vec::new());
        });
        let sandbox = Sandbox::new();
        sandbox.write("notification", change("a test", "", "").to_string());
        let outcome = sandbox.run(&format!("CHAT_URL=http://{address} \"$REPOSITORY\"/config/chat.sh < notification"));
        assert_eq!(outcome.code == Some(0), is_delivered, "{outcome:?}");
    }
}
