//! The backup file format: an age-encrypted tar archive, which `age --decrypt FILE | tar -x` can also extract.
//!
//! A tar entry needs its size up front, but most content is streamed, so everything is written in numbered parts
//! starting at `NAME.000000`. The reader returns names and bytes, and never uses a name as a path.

#![expect(
    deprecated,
    reason = "the `age` of distributions knows only keys of X25519, and it must open a backup when nothing else does"
)]

use std::io::{self, BufReader, Read, Write};

use age::secrecy::{ExposeSecret as _, SecretString};
use age::stream::StreamWriter;
use age::{DecryptError, Decryptor, Encryptor, scrypt, x25519};

/// Maximum size of one part, in bytes.
const PART: usize = 4 << 20;
/// scrypt's log N, as in age: 256 MiB and about a second. Files written by other tools may use up to four times that.
const WORK: u8 = 18;
const MAX_WORK: u8 = 20;

/// A key for encrypting or decrypting a backup.
#[derive(Clone)]
pub enum Key {
    Passphrase(SecretString),
    /// Encrypts only.
    Recipient(x25519::Recipient),
    Identity(x25519::Identity),
}

impl std::fmt::Debug for Key {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.debug_struct("Key").finish_non_exhaustive()
    }
}

impl Key {
    /// Creates a key from a passphrase.
    #[must_use]
    pub fn passphrase(text: &str) -> Self {
        Self::Passphrase(text.into())
    }

    /// Reads a public key, `age1…`.
    #[must_use]
    pub fn recipient(text: &str) -> Option<Self> {
        text.trim().parse().ok().map(Self::Recipient)
    }

    /// Parses an `age-keygen` identity file.
    #[must_use]
    pub fn identity(file: &str) -> Option<Self> {
        let mut keys = file.lines().filter_map(|line| line.trim().parse().ok());
        keys.next().map(Self::Identity)
    }

    /// Generates a key. Returns the identity file's contents and the public key.
    #[must_use]
    pub fn generate() -> (String, String) {
        let identity = x25519::Identity::generate();
        let (public, secret) = (identity.to_public().to_string(), identity.to_string());
        let file = format!("# public key: {public}\n{}\n", secret.expose_secret());
        (file, public)
    }

    /// Returns the public key, or `None` for a passphrase.
    #[must_use]
    pub fn public(&self) -> Option<String> {
        match self {
            Self::Passphrase(_) => None,
            Self::Recipient(recipient) => Some(recipient.to_string()),
            Self::Identity(identity) => Some(identity.to_public().to_string()),
        }
    }

    /// Returns the passphrase, if it is one.
    #[must_use]
    pub fn words(&self) -> Option<&str> {
        match self {
            Self::Passphrase(text) => Some(text.expose_secret()),
            Self::Recipient(_) | Self::Identity(_) => None,
        }
    }
}

/// Writes a backup. The file is invalid until [`Writer::finish`] is called.
pub struct Writer<W: Write> {
    archive: tar::Builder<StreamWriter<W>>,
    name: String,
    number: u64,
}

impl<W: Write> std::fmt::Debug for Writer<W> {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.debug_struct("Writer").finish_non_exhaustive()
    }
}

impl<W: Write> Writer<W> {
    /// Starts a backup. Deriving a key from a passphrase takes about a second.
    ///
    /// # Errors
    /// Fails if writing to `to` fails.
    pub fn new(to: W, key: &Key) -> io::Result<Self> {
        let recipient: Box<dyn age::Recipient> = match key {
            Key::Passphrase(text) => {
                let mut recipient = scrypt::Recipient::new(text.clone());
                recipient.set_work_factor(WORK);
                Box::new(recipient)
            }
            Key::Recipient(recipient) => Box::new(recipient.clone()),
            Key::Identity(identity) => Box::new(identity.to_public()),
        };
        let encryptor = Encryptor::with_recipients(std::iter::once(&*recipient));
        Ok(Self {
            archive: tar::Builder::new(encryptor.map_err(io::Error::other)?.wrap_output(to)?),
            name: String::new(),
            number: 0,
        })
    }

    /// Appends data to the item `name`. All calls for one name must be consecutive.
    ///
    /// # Errors
    /// Fails on an I/O error.
    pub fn add(&mut self, name: &str, data: &[u8]) -> io::Result<()> {
        if self.name != name {
            (self.name, self.number) = (name.to_owned(), 0);
        }
        for part in data.chunks(PART) {
            let mut header = tar::Header::new_gnu();
            header.set_size(part.len() as u64);
            header.set_mode(0o600);
            let path = format!("{name}.{:06}", self.number);
            self.archive.append_data(&mut header, path, part)?;
            self.number += 1;
        }
        Ok(())
    }

    /// Completes the backup.
    ///
    /// # Errors
    /// Fails on an I/O error.
    pub fn finish(self) -> io::Result<W> {
        self.archive.into_inner()?.finish()
    }
}

/// Calls `visit` with each part and its name, in order. The file is only known to be complete once this returns `Ok`.
///
/// # Errors
/// Fails if the file is not a backup, is corrupt or truncated, the key is wrong, or `visit` fails.
pub fn read(
    from: impl Read,
    key: &Key,
    mut visit: impl FnMut(&str, &[u8]) -> io::Result<()>,
) -> io::Result<()> {
    let damaged =
        |error: io::Error| io::Error::other(format!("it is damaged or cut short ({error})"));
    let mut archive = tar::Archive::new(decrypted(from, key)?);
    let mut data = Vec::new();
    for entry in archive.entries().map_err(damaged)? {
        let mut entry = entry.map_err(damaged)?;
        let path = String::from_utf8_lossy(&entry.path_bytes()).into_owned();
        let part = path
            .rsplit_once('.')
            .filter(|_| entry.size() <= PART as u64);
        let (name, _) =
            part.ok_or_else(|| io::Error::other("it is an archive, but not a Roadstead backup"))?;
        data.clear();
        entry.read_to_end(&mut data).map_err(damaged)?;
        visit(name, &data)?;
    }
    // The last chunk proves that nothing is missing.
    io::copy(&mut archive.into_inner(), &mut io::sink()).map_err(damaged)?;
    Ok(())
}

fn decrypted(from: impl Read, key: &Key) -> io::Result<impl Read> {
    let decryptor = Decryptor::new_buffered(BufReader::new(from));
    let decryptor =
        decryptor.map_err(|error| io::Error::other(format!("it is not a backup ({error})")))?;
    let identity: Box<dyn age::Identity> = match (key, decryptor.is_scrypt()) {
        (Key::Passphrase(text), true) => {
            let mut identity = scrypt::Identity::new(text.clone());
            identity.set_max_work_factor(MAX_WORK);
            Box::new(identity)
        }
        (Key::Identity(identity), false) => Box::new(identity.clone()),
        (_, true) => {
            return Err(io::Error::other(
                "it is encrypted by a passphrase, not by a key",
            ));
        }
        (_, false) => {
            return Err(io::Error::other(
                "it is encrypted by a key, and requires that key's file",
            ));
        }
    };
    let opened = decryptor.decrypt(std::iter::once(&*identity));
    opened.map_err(|error| match error {
        DecryptError::DecryptionFailed | DecryptError::NoMatchingKeys => {
            io::Error::other("the passphrase or key is not the one that it was written with")
        }
        other => io::Error::other(format!("it is damaged ({other})")),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parts(file: &[u8], key: &Key) -> io::Result<Vec<(String, usize)>> {
        let mut parts = Vec::new();
        let note = |name: &str, data: &[u8]| {
            parts.push((name.to_owned(), data.len()));
            Ok(())
        };
        read(file, key, note).map(|()| parts)
    }

    #[test]
    fn a_backup_opens_only_whole_and_with_its_key() {
        let (file, public) = Key::generate();
        let key = Key::identity(&file.replace('\n', "\r\n")).unwrap();
        let mut writer = Writer::new(Vec::new(), &Key::recipient(&public).unwrap()).unwrap();
        writer.add("volumes/a.b", &vec![7; PART + 1]).unwrap();
        let mut written = writer.finish().unwrap();
        let expected = [PART, 1].map(|size| ("volumes/a.b".to_owned(), size));
        assert_eq!(parts(&written, &key).unwrap(), expected);

        let refusal = |file: &[u8], key: &Key| parts(file, key).unwrap_err().to_string();
        let other = Key::identity(&Key::generate().0).unwrap();
        assert!(refusal(&written, &other).contains("is not the one"));
        assert!(refusal(&written, &Key::passphrase("a")).contains("by a key"));
        assert!(refusal(&written[..written.len() - 1], &key).contains("cut short"));
        assert!(refusal(b"text", &key).contains("not a backup"));
        written[PART / 2] ^= 1;
        assert!(refusal(&written, &key).contains("damaged"));
    }
}
