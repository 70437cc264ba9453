//! Read buffers shared by all connections on a thread.
//!
//! With per-connection buffers, 512 busy connections use 7% more CPU than 64, because the buffers do not fit in the CPU
//! cache even though most connections are only waiting.

use std::cell::RefCell;
use std::io;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use bytes::{Bytes, BytesMut};
use tokio::io::{AsyncRead, ReadBuf};
use tokio_util::io::poll_read_buf;

/// Shorter output is copied together and written by one `send`, which costs the kernel less than `writev`.
pub(crate) const JOINED: usize = 2048;

/// The initial read size. It fits most messages, and grows for large ones.
pub(crate) const MIN_READ: usize = 8 * 1024;
const MAX_READ: usize = 128 * 1024;

/// An adaptive read size.
#[derive(Debug, Clone, Copy)]
pub(crate) struct ReadSize(usize);

impl Default for ReadSize {
    fn default() -> Self {
        Self(MIN_READ)
    }
}

impl ReadSize {
    /// Returns the read size for a message of about `last` bytes.
    pub(crate) fn after(last: usize) -> Self {
        Self(last.clamp(MIN_READ, MAX_READ).next_power_of_two())
    }

    /// Returns the read size given the remaining length, if known. It includes one spare byte, because a short read
    /// tells the runtime that the socket is drained and saves another read.
    pub(crate) fn room(self, left: Option<u64>) -> usize {
        let left = left.filter(|left| *left > 0);
        left.map_or(self.0, |left| {
            usize::try_from(left).map_or(MAX_READ, |left| {
                left.saturating_add(1).clamp(MIN_READ, MAX_READ)
            })
        })
    }

    /// Doubles the read size after a read fills the buffer.
    pub(crate) fn has_read(&mut self, read: usize, room: usize) {
        if read >= room {
            self.0 = (2 * room).min(MAX_READ);
        }
    }
}

/// The size of a block that holds several connections' input. Any reference keeps the block alive, so it is no larger
/// than a per-connection buffer would be.
const SHARED: usize = MIN_READ;

/// Where a small read is kept.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Keep {
    /// In a block that other connections use as well.
    Together,
    /// In a separate buffer. Many body chunks can be queued for a long time, and must not keep shared blocks alive.
    Apart,
}

thread_local! {
    static MEMORY: RefCell<Memory> = RefCell::new(Memory::default());
}

struct Memory {
    read: Box<[u8]>,
    kept: BytesMut,
}

impl Default for Memory {
    fn default() -> Self {
        Self {
            read: vec![0; MIN_READ].into(),
            kept: BytesMut::with_capacity(SHARED),
        }
    }
}

impl Memory {
    fn poll_read(
        &mut self,
        stream: Pin<&mut impl AsyncRead>,
        input: &mut BytesMut,
        keep: Keep,
        cx: &mut Context<'_>,
    ) -> Poll<io::Result<usize>> {
        if input.is_empty() {
            // Even when empty, it may keep a shared block alive.
            *input = BytesMut::new();
        }
        let mut buffer = ReadBuf::new(&mut self.read);
        ready!(stream.poll_read(cx, &mut buffer))?;
        let read = buffer.filled();
        if read.is_empty() {
            return Poll::Ready(Ok(0));
        }
        if input.is_empty() && keep == Keep::Together {
            // When the block is full, this reclaims it or allocates a new one.
            self.kept.extend_from_slice(read);
            *input = self.kept.split();
        } else {
            input.extend_from_slice(read);
        }
        Poll::Ready(Ok(read.len()))
    }
}

/// Appends up to `room` bytes to `input`. Returns the count, or zero at EOF. Reads of up to [`MIN_READ`] allocate
/// nothing until data arrives.
pub(crate) fn poll_read_into(
    stream: &mut (impl AsyncRead + Unpin),
    input: &mut BytesMut,
    room: usize,
    keep: Keep,
    cx: &mut Context<'_>,
) -> Poll<io::Result<usize>> {
    let stream = Pin::new(stream);
    if room > MIN_READ {
        // The rest of a buffer is used first, because any part that is still held keeps all of it alive.
        if input.capacity() - input.len() < room / 4 {
            input.reserve(room);
        }
        return poll_read_buf(stream, cx, input);
    }
    MEMORY.with_borrow_mut(|memory| memory.poll_read(stream, input, keep, cx))
}

/// Takes the first `length` bytes of `input`, and the buffer itself if they fill it.
pub(crate) fn cut(input: &mut BytesMut, length: usize) -> Bytes {
    if length == input.capacity() {
        std::mem::take(input).freeze()
    } else {
        input.split_to(length).freeze()
    }
}

#[cfg(test)]
mod tests {
    use std::task::Waker;

    use super::*;

    fn read(mut from: &[u8], input: &mut BytesMut, room: usize) -> usize {
        let cx = &mut Context::from_waker(Waker::noop());
        match poll_read_into(&mut from, input, room, Keep::Together, cx) {
            Poll::Ready(read) => read.unwrap(),
            Poll::Pending => panic!("a slice has always something to read"),
        }
    }

    #[test]
    fn a_read_has_room_for_one_byte_more_than_is_to_come() {
        let appetite = ReadSize::default();
        assert_eq!(appetite.room(None), MIN_READ);
        assert_eq!(appetite.room(Some(0)), MIN_READ);
        assert_eq!(appetite.room(Some(100_000)), 100_001);
        assert_eq!(appetite.room(Some(u64::MAX)), MAX_READ);
    }

    #[test]
    fn the_next_message_is_expected_to_be_as_long_as_the_last() {
        for (last, room) in [
            (0, MIN_READ),
            (MIN_READ + 1, 2 * MIN_READ),
            (100_000, MAX_READ),
            (usize::MAX, MAX_READ),
        ] {
            assert_eq!(ReadSize::after(last).room(None), room, "{last}");
        }
    }

    #[test]
    fn what_several_connections_keep_lies_side_by_side_and_is_their_own() {
        let (mut one, mut other) = (BytesMut::new(), BytesMut::new());
        assert_eq!(read(b"hello", &mut one, MIN_READ), 5);
        assert_eq!(read(b"world", &mut other, MIN_READ), 5);
        assert_eq!(one.as_ptr().addr() + 5, other.as_ptr().addr());
        assert_eq!(read(b", and more", &mut one, MIN_READ), 10);
        assert_eq!(
            (&one[..], &other[..]),
            (&b"hello, and more"[..], &b"world"[..])
        );
    }

    #[test]
    fn what_is_kept_apart_keeps_nothing_else_alive() {
        let mut input = BytesMut::new();
        let cx = &mut Context::from_waker(Waker::noop());
        let read = poll_read_into(&mut &b"hello"[..], &mut input, 10, Keep::Apart, cx);
        assert!(matches!(read, Poll::Ready(Ok(5))));
        assert!(input.capacity() < SHARED);
        assert!(input.freeze().is_unique());
    }

    #[test]
    fn more_than_one_piece_of_memory_is_used_if_need_be() {
        let part = [7; MIN_READ];
        let kept: Vec<BytesMut> = (0..10)
            .map(|_| {
                let mut input = BytesMut::new();
                assert_eq!(read(&part, &mut input, MIN_READ), MIN_READ);
                input
            })
            .collect();
        assert!(kept.iter().all(|input| input[..] == part));
    }

    #[test]
    fn a_large_room_is_filled_at_once_and_the_end_is_nothing() {
        let long = vec![7; 3 * MIN_READ];
        let mut input = BytesMut::from("x");
        assert_eq!(read(&long, &mut input, long.len()), long.len());
        assert_eq!(input.len(), 1 + long.len());
        assert_eq!(read(b"", &mut input, MIN_READ), 0);
    }

    #[test]
    fn parts_that_trickle_in_share_a_large_buffer() {
        let mut input = BytesMut::new();
        let parts: Vec<Bytes> = (0..64)
            .map(|_| {
                read(b"x", &mut input, 128 * 1024);
                cut(&mut input, 1)
            })
            .collect();
        let places: Vec<usize> = parts.iter().map(|part| part.as_ptr().addr()).collect();
        assert!(places.is_sorted_by(|address, next| address + 1 == *next));
    }

    #[test]
    fn who_has_nothing_left_holds_on_to_nothing() {
        let (mut input, mut other) = (BytesMut::new(), BytesMut::new());
        read(b"hello", &mut input, MIN_READ);
        read(b"world", &mut other, MIN_READ);
        bytes::Buf::advance(&mut input, 5);
        read(b"", &mut input, MIN_READ);
        MEMORY.with_borrow_mut(|memory| memory.kept = BytesMut::new());
        assert!(other.freeze().is_unique());
    }

    #[test]
    fn a_buffer_goes_with_the_last_bytes_of_it_and_one_with_room_stays() {
        let mut input = BytesMut::new();
        read(b"hello, world", &mut input, MIN_READ);
        assert_eq!(cut(&mut input, 7), "hello, ");
        assert_eq!(cut(&mut input, 5), "world");
        assert_eq!(input.capacity(), 0);
        let mut input = BytesMut::from("hello");
        assert!(cut(&mut input, 5).is_unique());
        let mut input = BytesMut::with_capacity(20);
        input.extend_from_slice(b"hello");
        assert_eq!(cut(&mut input, 5), "hello");
        assert_eq!(input.capacity(), 15);
    }
}
