//! Invalid responses that both h2 and the load balancer accept.

use super::super::setting;
use super::{OK, head, last_data, last_head};
use crate::harness::frames::{DATA, Frame, RST_STREAM, frame};

/// Repairable responses: name, frames, text that must reach the client, and text that must not.
pub(super) fn mended() -> Vec<(&'static str, Vec<Frame>, &'static str, &'static str)> {
    let answer = |fields: &[(&str, &str)]| vec![head(fields), last_data("data")];
    let with = |name, value| answer(&[OK, (name, value)]);
    let with_trailers = |first, second| {
        vec![
            head(&[OK, ("trailer", "x")]),
            frame(DATA, 0, 1, *b"data"),
            last_head(&[first, second]),
        ]
    };
    let behind = |wrong: Frame| vec![head(&[OK]), last_data("data"), wrong];
    let sound = ("x-sum", "7");
    vec![
        // 8.3: h2 drops pseudo-headers of requests, and those of trailers if they come first.
        ("a path", with(":path", "/wrong"), "data", "wrong"),
        ("a method", with(":method", "WRONG"), "data", "WRONG"),
        ("a scheme", with(":scheme", "wrong"), "data", "wrong"),
        ("an authority", with(":authority", "wrong"), "data", "wrong"),
        (
            "a status in trailers",
            with_trailers((":status", "418"), sound),
            "data",
            "418",
        ),
        (
            "a path in trailers",
            with_trailers((":path", "/wrong"), sound),
            "data",
            "wrong",
        ),
        // 8.2.2: only requests may have `TE`.
        (
            "TE for trailers",
            with("te", "trailers"),
            "data",
            "trailers",
        ),
        (
            "TE in trailers",
            with_trailers(("te", "trailers"), sound),
            "data",
            "trailers",
        ),
        // 8.2.1.
        (
            "white space before a value",
            with("x", " \t1"),
            "x: 1\r\n",
            "x:  ",
        ),
        (
            "white space behind a value",
            with("x", "1\t "),
            "x: 1\r\n",
            "1\t",
        ),
        (
            "a value that is white space",
            with("x", "  "),
            "x: \r\n",
            "x:  ",
        ),
        (
            "white space in trailers",
            with_trailers(("x", " 1\t"), sound),
            "x: 1\r\n",
            "x:  ",
        ),
        // RFC 9110 6.5.1: these fields are not allowed in trailers.
        (
            "a length in trailers",
            with_trailers(("content-length", "9"), sound),
            "data",
            "content-length",
        ),
        (
            "a host in trailers",
            with_trailers(("host", "wrong"), sound),
            "data",
            "wrong",
        ),
        // RFC 9110 6.4.1 and 8.6: 204 and 304 have no content, and 204 has no length.
        (
            "data of 204",
            answer(&[(":status", "204")]),
            "HTTP/1.1 204",
            "data",
        ),
        (
            "data of 304",
            answer(&[(":status", "304")]),
            "HTTP/1.1 304",
            "data",
        ),
        (
            "data of 304 with its length",
            answer(&[(":status", "304"), ("content-length", "4")]),
            "HTTP/1.1 304",
            "data",
        ),
        (
            "no data of 304 with a length",
            vec![
                head(&[(":status", "304"), ("content-length", "4")]),
                last_data(""),
            ],
            "HTTP/1.1 304",
            "data",
        ),
        (
            "a length of 204",
            vec![last_head(&[(":status", "204"), ("content-length", "4")])],
            "HTTP/1.1 204",
            "content-length",
        ),
        // 8.6: HTTP/2 has no 101, so the next head is the response.
        (
            "a switch before the answer",
            vec![
                head(&[(":status", "101"), ("x", "wrong")]),
                head(&[OK]),
                last_data("data"),
            ],
            "data",
            "wrong",
        ),
        // 5.1: the response was already complete.
        (
            "a head behind the end",
            behind(last_head(&[OK, ("x", "wrong")])),
            "data",
            "wrong",
        ),
        (
            "trailers behind the end",
            behind(last_head(&[("x", "wrong")])),
            "data",
            "wrong",
        ),
        (
            "data behind the end",
            behind(last_data("wrong")),
            "data",
            "wrong",
        ),
    ]
}

/// Responses accompanied by a forbidden but harmless frame.
pub(super) fn odd() -> Vec<(&'static str, Vec<Frame>)> {
    let answer = [head(&[OK]), last_data("data")];
    vec![
        // 6.5.2: a server must not enable push.
        (
            "a push that is allowed",
            [&[setting(2, 1)], &answer[..]].concat(),
        ),
        // 5.1: the response was already complete.
        (
            "a reset behind the end",
            [&answer[..], &[frame(RST_STREAM, 0, 1, [0, 0, 0, 2])]].concat(),
        ),
    ]
}
