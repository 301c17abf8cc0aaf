//! The example scripts for `--notify` pass names on as text.

use serde_json::{Value, json};

use crate::{Sandbox, assert_no_control_characters};

/// The standard input of the program with which `script` delivers a notification that has `text` in every field.
fn deliver(script: &str, text: &str) -> String {
    let sandbox = Sandbox::new();
    sandbox.stub("curl", "cat");
    sandbox.stub("sendmail", "cat");
    let notification =
        json!({ "cluster": text, "event": "begins", "tone": "alarm", "what": text, "doing": text, "names": text });
    sandbox.write("notification", notification.to_string());
    let outcome = sandbox.run(&format!("SENDMAIL=sendmail CHAT_URL=unused $REPOSITORY/config/{script} < notification"));
    outcome.assert(0, &[]);
    outcome.stdout
}

#[test]
fn a_chat_message_has_no_mentions_or_links() {
    let message: Value = serde_json::from_str(&deliver("chat.sh", "<!channel> <x|y> a&b @here root@allan")).unwrap();
    let text = "&lt;!channel&gt; &lt;x|y&gt; a&amp;b @\u{200b}here root@allan";
    assert_eq!(message["text"], format!("ALARM: {text} ({text})\n{text}\n{text}"));
}

#[test]
fn a_mail_has_no_control_characters_or_added_headers() {
    let mail = deliver("mail.sh", "né\u{1b}[2J\u{9b}\r\nBcc: other\n.\nend");
    assert_no_control_characters(&mail);
    let (headers, body) = mail.split_once("\n\n").unwrap();
    assert_eq!(headers.lines().count(), 3, "{mail}");
    assert!(headers.contains("Subject: ALARM: né [2J") && body.lines().all(|line| line != "."), "{mail}");
}
