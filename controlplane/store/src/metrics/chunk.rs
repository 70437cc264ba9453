//! Lossless encoding of points, used on disk and between servers.
//!
//! A point is a flags byte followed by the fields that cannot be predicted from the previous point. An idle series
//! takes one byte per point.

use prost::encoding::{decode_varint, encode_varint};

use super::{MetricsError, Point, Tier};

/// Each flag marks a field as present.
const GAP: u8 = 1;
const COUNT: u8 = 2;
const SUM: u8 = 4;
const EXTREMES: u8 = 8;
/// The bits from this position index `likely_values`. `OTHER_VALUE` means that an explicit value follows.
const VALUE_SHIFT: u8 = 4;
const OTHER_VALUE: u8 = 3;
/// A number is encoded as an integer whose two lowest bits select one of these divisors, or as `RAW` followed by eight
/// bytes.
const FRACTIONS: [f64; 3] = [1.0, 1e3, 1e6];
const RAW: u8 = 3;

/// The points of one series, oldest first.
#[derive(Debug, Clone, Default)]
pub(super) struct Chunk {
    pub(super) bytes: Vec<u8>,
    last: Point,
    gap: u64,
}

impl Chunk {
    pub(super) fn from_points(points: &[Point]) -> Self {
        let mut chunk = Self::default();
        for point in points {
            chunk.push(point);
        }
        chunk
    }

    /// Inserts a point of the finest tier, which may be out of order.
    pub(super) fn insert(&mut self, point: &Point) -> Result<(), MetricsError> {
        let tier = Tier::SECONDS;
        if point.at / tier.step > self.last.at / tier.step {
            self.push(point);
        } else {
            let mut points = decode(&self.bytes)?;
            tier.merge(&mut points, &[*point]);
            *self = Self::from_points(&points);
        }
        Ok(())
    }

    fn push(&mut self, point: &Point) {
        let (out, gap) = (&mut self.bytes, point.at.wrapping_sub(self.last.at));
        let flags = out.len();
        out.push(0);
        if gap != self.gap {
            out[flags] |= GAP;
            encode_varint(gap, out);
        }
        if point.count != self.last.count {
            out[flags] |= COUNT;
            put_number(out, point.count);
        }
        if point.sum != self.last.sum {
            out[flags] |= SUM;
            put_number(out, point.sum);
        }
        if point.minimum != point.mean() || point.maximum != point.mean() {
            out[flags] |= EXTREMES;
            put_number(out, point.minimum);
            put_number(out, point.maximum);
        }
        let mut likely = (0..).zip(likely_values(&self.last, point));
        let which = likely.find(|(_, value)| *value == point.value);
        out[flags] |= which.map_or(OTHER_VALUE, |(which, _)| which) << VALUE_SHIFT;
        if which.is_none() {
            put_number(out, point.value);
        }
        (self.last, self.gap) = (*point, gap);
    }
}

/// Predicts the value for a gauge, a sum of gauges and a counter.
fn likely_values(before: &Point, point: &Point) -> [f64; 3] {
    [point.mean(), point.sum, before.value + point.sum]
}

pub(super) fn decode(mut bytes: &[u8]) -> Result<Vec<Point>, MetricsError> {
    let (mut points, mut point, mut gap) = (Vec::new(), Point::default(), 0);
    while let Some(flags) = bytes.split_off_first() {
        let before = point;
        if flags & GAP != 0 {
            gap = take_varint(&mut bytes)?;
        }
        point.at = point.at.wrapping_add(gap);
        if flags & COUNT != 0 {
            point.count = take_number(&mut bytes)?;
        }
        if flags & SUM != 0 {
            point.sum = take_number(&mut bytes)?;
        }
        (point.minimum, point.maximum) = match flags & EXTREMES {
            0 => (point.mean(), point.mean()),
            _ => (take_number(&mut bytes)?, take_number(&mut bytes)?),
        };
        point.value = match likely_values(&before, &point).get(usize::from(flags >> VALUE_SHIFT)) {
            Some(value) => *value,
            None => take_number(&mut bytes)?,
        };
        points.push(point);
    }
    Ok(points)
}

fn put_number(out: &mut Vec<u8>, number: f64) {
    for (tag, fraction) in (0..).zip(FRACTIONS) {
        #[expect(
            clippy::cast_possible_truncation,
            reason = "it is used only if nothing was lost"
        )]
        let whole = (number * fraction + 0.5) as u64;
        if whole < 1 << 53 && whole as f64 / fraction == number {
            return encode_varint((whole << 2) | tag, out);
        }
    }
    out.push(RAW);
    out.extend(number.to_le_bytes());
}

fn take_number(bytes: &mut &[u8]) -> Result<f64, MetricsError> {
    let whole = take_varint(bytes)?;
    if let Some(fraction) = FRACTIONS.get((whole & 3) as usize) {
        return Ok((whole >> 2) as f64 / fraction);
    }
    let (raw, rest) = bytes.split_first_chunk().ok_or(MetricsError::Malformed)?;
    *bytes = rest;
    Ok(f64::from_le_bytes(*raw))
}

pub(super) fn take_varint(bytes: &mut &[u8]) -> Result<u64, MetricsError> {
    decode_varint(bytes).map_err(|_| MetricsError::Malformed)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_number_comes_back_as_it_was() {
        let numbers = [
            0.0,
            1.0,
            -1.0,
            0.001,
            0.1 + 0.2,
            1.234_567,
            9e15,
            1e100,
            -1e-100,
        ];
        let mut points = Vec::new();
        for one in numbers {
            for other in numbers {
                let mut point = Point::from_value(0, one);
                point.add(&Point::from_value((points.len() as u64).pow(2), other));
                points.push(point);
            }
        }
        assert_eq!(decode(&Chunk::from_points(&points).bytes).unwrap(), points);
    }

    #[test]
    fn the_format_stays_and_an_idle_series_takes_a_byte_for_each_point() {
        let points = [10, 20, 30].map(|at| Point::from_value(at, 0.5));
        let bytes = [GAP | COUNT | SUM, 10, 4, 209, 15, 0, 0];
        assert_eq!(Chunk::from_points(&points).bytes, bytes);
        assert!(decode(&bytes[..4]).is_err());
    }
}
