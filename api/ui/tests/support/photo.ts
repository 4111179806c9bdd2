/** Returns the EXIF segment of a photo from a "Hive One", taken with 1/250 s at ISO 400. */
export function exifSegment(order: 'LE' | 'BE') {
  const tiff = Buffer.alloc(128);
  const short = (at: number, value: number) => tiff[`writeUInt16${order}`](value, at);
  const long = (at: number, value: number) => tiff[`writeUInt32${order}`](value, at);
  function directory(start: number, fields: number[][]) {
    let at = short(start, fields.length);
    for (const [tag, type, count, value] of fields) {
      short(at, tag);
      short(at + 2, type);
      long(at + 4, count);
      (type === 3 ? short : long)(at + 8, value);
      at += 12;
    }
  }
  tiff.write(order === 'LE' ? 'II' : 'MM');
  short(2, 42);
  long(4, 8);
  directory(8, [
    [0x0110, 2, 9, 80],
    [0x8769, 4, 1, 38],
  ]);
  directory(38, [
    [0x829a, 5, 1, 90],
    [0x8827, 3, 1, 400],
    [0x9003, 2, 20, 98],
  ]);
  tiff.write('Hive One', 80);
  long(90, 1);
  long(94, 250);
  tiff.write('2024:05:04 09:01:00', 98);
  return Buffer.concat([
    Buffer.from([0xff, 0xe1, 0, tiff.length + 8]),
    Buffer.from('Exif\0\0'),
    tiff,
  ]);
}

export const withExif = (jpeg: Buffer, order: 'LE' | 'BE' = 'LE') =>
  Buffer.concat([jpeg.subarray(0, 2), exifSegment(order), jpeg.subarray(2)]);
