// Reads the camera's notes from a part of an image file (CIPA DC-008, 4.5.4 and 4.6).

const START_OF_IMAGE = 0xffd8;
const START_OF_SCAN = 0xffda;
const APP1 = 0xffe1;
const EXIF = 0x45786966;
const LITTLE_ENDIAN = 0x4949;
/** The start of EXIF data in each byte order, with the first directory right behind it. */
const TIFF_HEADERS = [0x49492a0008000000n, 0x4d4d002a00000008n];
const FIELD_BYTES = 12;
const TEXT_BYTES_MAX = 100;
const [ASCII, SHORT, LONG, RATIONAL] = [2, 3, 4, 5];

const TAGS = {
  0x010f: 'make',
  0x0110: 'model',
  0x829a: 'exposureSeconds',
  0x829d: 'aperture',
  0x8769: 'detailsOffset',
  0x8827: 'iso',
  0x9003: 'taken',
  0x920a: 'focalLengthMm',
  0xa434: 'lens',
} as const;

export type Exif = Partial<Record<(typeof TAGS)[keyof typeof TAGS], string | number>>;

/** Returns the fields up to the first damage, and none if the file has no EXIF data. */
export function readExif(bytes: ArrayBuffer): Exif {
  const found: Exif = {};
  try {
    const tiff = findTiff(new DataView(bytes));
    if (!tiff) return found;
    readDirectory(tiff, tiff.getUint32(4, tiff.getUint16(0) === LITTLE_ENDIAN), found);
    if (found.detailsOffset) readDirectory(tiff, Number(found.detailsOffset), found);
  } catch (error) {
    if (!(error instanceof RangeError)) throw error;
  }
  return found;
}

function findTiff(file: DataView) {
  if (file.getUint16(0) !== START_OF_IMAGE) return searchTiff(file);
  for (let at = 2; file.getUint16(at) !== START_OF_SCAN; at += 2 + file.getUint16(at + 2)) {
    if (file.getUint16(at) === APP1 && file.getUint32(at + 4) === EXIF)
      return new DataView(file.buffer.slice(at + 10));
  }
}

/** Finds EXIF data without walking the containers of PNG, WebP and AVIF, which all differ. */
function searchTiff(file: DataView) {
  for (let at = 0; at + 8 <= file.byteLength; at++) {
    if (file.getUint8(at) === file.getUint8(at + 1) && TIFF_HEADERS.includes(file.getBigUint64(at)))
      return new DataView(file.buffer.slice(at));
  }
}

function readDirectory(tiff: DataView, start: number, found: Exif) {
  const isLittle = tiff.getUint16(0) === LITTLE_ENDIAN;
  const short = (at: number) => tiff.getUint16(at, isLittle);
  const long = (at: number) => tiff.getUint32(at, isLittle);
  for (let field = 0; field < short(start); field++) {
    const at = start + 2 + field * FIELD_BYTES;
    const name = TAGS[short(at) as keyof typeof TAGS];
    if (!name) continue;
    const [type, count, value] = [short(at + 2), long(at + 4), long(at + 8)];
    if (type === SHORT) found[name] = short(at + 8);
    else if (type === LONG) found[name] = value;
    else if (type === RATIONAL && long(value + 4)) found[name] = long(value) / long(value + 4);
    else if (type === ASCII) {
      // A value of up to four bytes takes the place of its offset.
      const text = new Uint8Array(
        tiff.buffer,
        count > 4 ? value : at + 8,
        Math.min(count, TEXT_BYTES_MAX),
      );
      found[name] = new TextDecoder().decode(text).split('\0')[0].trim();
    }
  }
}
