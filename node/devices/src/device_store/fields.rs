//! Encodes and decodes fixed-size little-endian fields.

/// Appends the bytes of one field.
pub(super) fn put<const LENGTH: usize>(bytes: &mut Vec<u8>, field: [u8; LENGTH]) {
    bytes.extend_from_slice(&field);
}

/// Reads consecutive fields. A read returns `None` if too few bytes remain.
pub(super) struct DeviceFields<'a> {
    rest: &'a [u8],
}

impl<'a> DeviceFields<'a> {
    pub(super) fn new(bytes: &'a [u8]) -> Self {
        Self { rest: bytes }
    }

    pub(super) fn take<const LENGTH: usize>(&mut self) -> Option<[u8; LENGTH]> {
        let (field, rest) = self.rest.split_first_chunk()?;
        self.rest = rest;
        Some(*field)
    }

    pub(super) fn u8(&mut self) -> Option<u8> {
        self.take().map(u8::from_le_bytes)
    }

    pub(super) fn u16(&mut self) -> Option<u16> {
        self.take().map(u16::from_le_bytes)
    }

    pub(super) fn u32(&mut self) -> Option<u32> {
        self.take().map(u32::from_le_bytes)
    }

    pub(super) fn u64(&mut self) -> Option<u64> {
        self.take().map(u64::from_le_bytes)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.rest.is_empty()
    }
}
