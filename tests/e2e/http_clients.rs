//! Third-party clients (curl, Python, OpenSSL) receive the load balancer's response, even if it arrives while they are
//! still sending.

use std::fs;
use std::path::Path;

use anyhow::{Context, ensure};
use roadstead_tests::front;
use roadstead_tests::web::free_port;
use tokio::process::Command;

use crate::frames::{ACK, Frames, PING, frame};
use crate::within;

/// Larger than the send and receive socket buffers combined, so that the client would notice a reset.
const UPLOAD: usize = 20 * 1024 * 1024;

const PYTHON_UPLOAD: &str = "import http.client, ssl, sys\n\
    where = http.client.HTTPSConnection('127.0.0.1', int(sys.argv[1]), context=ssl._create_unverified_context())\n\
    where.request('POST', '/', b'x' * int(sys.argv[2]))\n\
    print(where.getresponse().status)\n";

/// Runs a program and returns its stdout and stderr, ignoring the exit code.
async fn program_output(program: &str, arguments: &[&str]) -> anyhow::Result<String> {
    let mut command = Command::new(program);
    command.args(arguments).kill_on_drop(true);
    let output = within(command.output()).await;
    let output =
        output.with_context(|| format!("{program} is installed by tests/setup.sh extended"))?;
    let (out, err) = (output.stdout, output.stderr);
    Ok(String::from_utf8_lossy(&out).into_owned() + &String::from_utf8_lossy(&err))
}

/// Returns a table that answers everything on both ports with 413, over TLS on the second.
fn refusing(folder: &Path, plain: u16, secure: u16) -> anyhow::Result<String> {
    let own = front::own_certificate(folder)?;
    let rule = "[[listener.rule]]\nfixed_response = { status = 413, body = \"too much\" }\n";
    Ok(format!(
        "{own}[[listener]]\nport = {plain}\n{rule}[[listener]]\nport = {secure}\ncertificates = [\"own\"]\n{rule}"
    ))
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn an_answer_before_the_end_of_an_upload_is_not_lost() -> anyhow::Result<()> {
    let folder = tempfile::tempdir()?;
    let folder = folder.path();
    let (plain, secure) = (free_port()?, free_port()?);
    let table = refusing(folder, plain, secure)?;
    let _front = front::start(folder, plain, &table, &[]).await?;
    let file = folder.join("upload");
    fs::write(&file, vec![b'x'; UPLOAD])?;
    let upload = format!("@{}", file.display());
    let (http, https) = (
        format!("http://127.0.0.1:{plain}/"),
        format!("https://127.0.0.1:{secure}/"),
    );
    // Without its `Expect`, curl sends the body at once.
    let common = [
        "-sSk",
        "-w",
        " %{http_code}",
        "-H",
        "Expect:",
        "--data-binary",
        &upload,
    ];
    for (version, url) in [
        ("--http1.1", &http),
        ("--http2-prior-knowledge", &http),
        ("--http1.1", &https),
        ("--http2", &https),
    ] {
        let arguments = [&common[..], &[version, url]].concat();
        let output = program_output("curl", &arguments).await?;
        ensure!(output == "too much 413", "curl {version} {url}: {output}");
    }
    let (port, length) = (secure.to_string(), UPLOAD.to_string());
    let output = program_output("/usr/bin/python3", &["-c", PYTHON_UPLOAD, &port, &length]).await?;
    ensure!(output == "413\n", "Python: {output}");
    Ok(())
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn a_client_without_a_common_cipher_gets_a_tls_alert() -> anyhow::Result<()> {
    let folder = tempfile::tempdir()?;
    let (plain, secure) = (free_port()?, free_port()?);
    let table = refusing(folder.path(), plain, secure)?;
    let _front = front::start(folder.path(), plain, &table, &[]).await?;
    let to = format!("127.0.0.1:{secure}");
    // The certificate has an ECDSA key.
    let only_rsa = [
        "-tls1_2",
        "-cipher",
        "ECDHE-RSA-AES128-GCM-SHA256",
        "-sigalgs",
        "RSA+SHA256",
    ];
    let arguments = [&["s_client", "-connect", &to][..], &only_rsa].concat();
    let output = program_output("openssl", &arguments).await?;
    ensure!(output.contains("alert handshake failure"), "{output}");
    Ok(())
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn no_client_fills_the_log() -> anyhow::Result<()> {
    let folder = tempfile::tempdir()?;
    let (plain, secure) = (free_port()?, free_port()?);
    let table = refusing(folder.path(), plain, secure)?;
    let _front = front::start(folder.path(), plain, &table, &[]).await?;
    let log = folder.path().join("lb.log");
    let before = fs::read_to_string(&log)?;
    let mut client = Frames::open(([127, 0, 0, 1], plain).into()).await;
    for number in 0..100_u64 {
        let unasked = frame(PING, ACK, 0, number.to_be_bytes());
        client.send(unasked.bytes()).await;
    }
    client.send(frame(PING, 0, 0, [7; 8]).bytes()).await;
    let answer = client.next_of(&[PING], "it still answers").await;
    ensure!(answer.payload == [7; 8], "{answer:?}");
    let after = fs::read_to_string(&log)?;
    // A port accepts connections just before its line is logged.
    let mut added = after.lines().skip(before.lines().count());
    ensure!(added.all(|line| line.contains("listening")), "{after}");
    Ok(())
}
