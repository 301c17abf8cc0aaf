//! A minimal HTTP client that also returns the response headers.

use std::io::{Read, Write};
use std::net::TcpStream;

/// Sends a GET request and returns the response head and body. Each line of `headers` must end with CRLF.
pub(crate) fn get(address: &str, path: &str, headers: &str) -> (String, String) {
    let mut stream = TcpStream::connect(address).expect("connect to the server");
    stream.write_all(format!("GET {path} HTTP/1.0\r\n{headers}\r\n").as_bytes()).expect("send the request");
    let mut response = String::new();
    stream.read_to_string(&mut response).expect("read the response");
    let (head, body) = response.split_once("\r\n\r\n").expect("the response has headers");
    (head.to_owned(), body.to_owned())
}
