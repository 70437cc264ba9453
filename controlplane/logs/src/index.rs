//! The Bloom filter of a block. It lets a search skip the block without decompressing it.
//!
//! Searches match substrings, so the filter holds n-grams and not tokens: every 4-gram of letters, which finds words, and a quarter
//! of the 8-grams of identifier characters, which finds IDs at about one bit for each character. The hash chooses that quarter, so a
//! query samples the same n-grams. ASCII letter case is ignored. The hashes are part of the disk format.

use serde::{Deserialize, Serialize};

const HASH_BITS: u32 = 22;
const SEEDS: [u64; 4] = [
    0x9e37_79b9_7f4a_7c15,
    0xc2b2_ae3d_27d4_eb4f,
    0xd6e8_feb8_6659_fd93,
    0xff51_afd7_ed55_8ccd,
];
const WORD_HASHES: usize = 4;
const ID_HASHES: usize = 2;
/// Each probe is a read from the disk.
const MAX_PROBES: usize = 48;

/// Text that every match contains, in any ASCII letter case.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Prefilter {
    Text(Vec<u8>),
    All(Vec<Prefilter>),
    Any(Vec<Prefilter>),
}

impl Default for Prefilter {
    /// Excludes no block.
    fn default() -> Self {
        Self::All(Vec::new())
    }
}

/// The bits that a prefilter needs.
#[derive(Debug)]
pub(crate) enum Probe {
    Bit(u64),
    All(Vec<Probe>),
    Any(Vec<Probe>),
}

impl Probe {
    pub(crate) fn new(prefilter: &Prefilter) -> Self {
        match prefilter {
            Prefilter::All(parts) => Self::All(parts.iter().map(Self::new).collect()),
            Prefilter::Any(parts) => Self::Any(parts.iter().map(Self::new).collect()),
            Prefilter::Text(text) => {
                let mut bits = Vec::new();
                for_each_hash(text, |round, hash| bits.push((round, hash)));
                // One bit of each n-gram comes first, because many of them are in every block.
                bits.sort_unstable();
                bits.dedup();
                Self::All(
                    bits.into_iter()
                        .take(MAX_PROBES)
                        .map(|(_, hash)| Self::Bit(hash))
                        .collect(),
                )
            }
        }
    }

    /// Returns false if the block has no match. `byte_at` reads from its filter, which has `length` bytes.
    pub(crate) fn may_match(&self, length: u64, byte_at: &mut dyn FnMut(u64) -> u8) -> bool {
        match self {
            Self::All(parts) => parts.iter().all(|part| part.may_match(length, byte_at)),
            Self::Any(parts) => parts.iter().any(|part| part.may_match(length, byte_at)),
            Self::Bit(hash) => {
                let (byte, mask) = locate(*hash, length);
                byte_at(byte) & mask != 0
            }
        }
    }
}

/// Returns a filter in which about 40% of the bits are set, or more if it would exceed `max_bytes`.
#[expect(clippy::cast_possible_truncation, reason = "hashes have 22 bits")]
pub(crate) fn build(text: &[u8], max_bytes: usize) -> Vec<u8> {
    let mut seen = vec![0_u64; 1 << (HASH_BITS - 6)];
    for_each_hash(text, |_, hash| seen[hash as usize / 64] |= 1 << (hash % 64));
    let count: u32 = seen.iter().map(|word| word.count_ones()).sum();
    let mut filter = vec![0; (count as usize / 4).min(max_bytes).max(8)];
    // Folding the bitmap puts each bit where `locate` looks for it.
    let seen = Vec::from_iter(seen.into_iter().map(u64::to_le_bytes));
    for fold in seen.as_flattened().chunks(filter.len()) {
        for (byte, bits) in filter.iter_mut().zip(fold) {
            *byte |= bits;
        }
    }
    filter
}

fn locate(hash: u64, length: u64) -> (u64, u8) {
    // A remainder makes different n-grams collide in filters of different lengths.
    (hash / 8 % length, 1 << (hash % 8))
}

/// Returns a bit for each byte that passes a test. The compiler vectorises the test.
#[inline(always)]
fn matches(bytes: &[u8; 64], test: impl Fn(u8) -> bool) -> u64 {
    let mut flags = [0; 64];
    for (flag, byte) in flags.iter_mut().zip(bytes) {
        *flag = u8::from(test(*byte));
    }
    // The multiplication gathers the lowest bits of eight bytes in the highest byte.
    let groups = flags.as_chunks().0.iter().rev();
    groups.fold(0, |bits, group| {
        bits << 8 | u64::from_le_bytes(*group).wrapping_mul(0x0102_0408_1020_4080) >> 56
    })
}

/// Visits every hash at least once. This is a large cost of the intake, so it classifies 64 bytes at a time.
fn for_each_hash(text: &[u8], mut visit: impl FnMut(usize, u64)) {
    let mix = |gram: u64| {
        let product = gram.wrapping_mul(SEEDS[0]);
        product ^ product >> 32
    };
    let mut emit = |mixed: u64, hashes: usize| {
        for (round, seed) in SEEDS[..hashes].iter().enumerate() {
            visit(round, mixed.wrapping_mul(*seed) >> (64 - HASH_BITS));
        }
    };
    // Each window has the n-grams that start in its first bytes.
    const STEP: usize = 56;
    let is_letter = |byte: u8| byte.is_ascii_lowercase() | !byte.is_ascii();
    let is_in_id = |byte: u8| {
        is_letter(byte) | byte.is_ascii_digit() | (byte == b'-') | (byte == b'_') | (byte == b'.')
    };
    let four_in_a_row = |bits: u64| bits & bits >> 1 & bits >> 2 & bits >> 3;
    let mut lower = text.to_ascii_lowercase();
    lower.extend([0; 64]);
    let (mut recent_words, mut sampled) = ([0; 1 << 11], [0; STEP]);
    for window in lower
        .windows(64)
        .step_by(STEP)
        .filter_map(<[u8]>::first_chunk)
    {
        let grams = |starts: u64| {
            let mut starts = starts & ((1 << STEP) - 1);
            std::iter::from_fn(move || {
                let bytes = window
                    .get(starts.trailing_zeros() as usize..)?
                    .first_chunk()?;
                starts &= starts - 1;
                Some(u64::from_be_bytes(*bytes))
            })
        };
        for gram in grams(four_in_a_row(matches(window, is_letter))) {
            let mixed = mix(gram >> 32);
            if std::mem::replace(&mut recent_words[(mixed >> 53) as usize], mixed) != mixed {
                emit(mixed, WORD_HASHES);
            }
        }
        // A branch on the hash would be mispredicted.
        let (fours, mut count) = (four_in_a_row(matches(window, is_in_id)), 0);
        for mixed in grams(fours & fours >> 4).map(mix) {
            sampled[count] = mixed;
            count += usize::from(mixed >> 62 == 0);
        }
        for mixed in &sampled[..count] {
            emit(*mixed, ID_HASHES);
        }
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;

    pub(crate) fn passes(filter: &[u8], prefilter: &Prefilter) -> bool {
        Probe::new(prefilter).may_match(filter.len() as u64, &mut |at| {
            filter[usize::try_from(at).unwrap()]
        })
    }

    /// The definition of the disk format, as version 0.3.0 computes it.
    fn released_hashes(text: &[u8], mut visit: impl FnMut(usize, u64)) {
        let mix = |gram: u64| {
            let product = gram.wrapping_mul(SEEDS[0]);
            product ^ product >> 32
        };
        let mut emit = |mixed: u64, hashes: usize| {
            for (round, seed) in SEEDS[..hashes].iter().enumerate() {
                visit(round, mixed.wrapping_mul(*seed) >> (64 - HASH_BITS));
            }
        };
        let (mut window, mut letters, mut identifier) = (0_u64, 0_usize, 0_usize);
        for byte in text {
            let is_letter = byte.is_ascii_alphabetic() || !byte.is_ascii();
            window = window << 8 | u64::from(byte.to_ascii_lowercase());
            letters = if is_letter { letters + 1 } else { 0 };
            identifier = if is_letter || matches!(byte, b'0'..=b'9' | b'-' | b'_' | b'.') {
                identifier + 1
            } else {
                0
            };
            if letters >= 4 {
                emit(mix(window & 0xffff_ffff), WORD_HASHES);
            }
            if identifier >= 8 && mix(window) >> 62 == 0 {
                emit(mix(window), ID_HASHES);
            }
        }
    }

    #[test]
    fn the_filter_equals_that_of_the_released_format() {
        let mut text = Vec::new();
        for number in 0..3000_u64 {
            let random = number.wrapping_mul(SEEDS[1]);
            text.extend(format!("ReadTimeout é{number} id={random:x}_a.b-").bytes());
            text.extend(random.to_le_bytes());
        }
        let mut hashes = std::collections::BTreeSet::new();
        released_hashes(&text, |_, hash| hashes.extend([hash]));
        let mut expected = vec![0; hashes.len() / 4];
        for hash in hashes {
            let (byte, mask) = locate(hash, expected.len() as u64);
            expected[usize::try_from(byte).unwrap()] |= mask;
        }
        assert!(build(&text, usize::MAX) == expected);
    }

    #[test]
    fn absent_words_and_ids_are_ruled_out() {
        let id = |number: u128| {
            format!(
                "{:032x}",
                (2 * number + 1)
                    .wrapping_mul(0x2360_ed05_1fc6_5da4_4385_df64_9fcc_f645)
                    .wrapping_pow(3)
            )
        };
        let text =
            Vec::from_iter((1..4000).map(|number| format!("Request {} served\n", id(number))))
                .concat();
        let filter = build(text.as_bytes(), usize::MAX);
        let has = |text: &str| passes(&filter, &Prefilter::Text(text.into()));
        assert!(has("QUEST") && has(&id(7)[3..30]) && !has("segfault"));
        let false_positives = (5000..6000).filter(|number| has(&id(*number))).count();
        assert!(false_positives < 20, "{false_positives}");
    }
}
