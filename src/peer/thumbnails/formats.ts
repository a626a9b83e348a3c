// Recognizes the raster formats that get thumbnails by their first bytes, so that other files never reach a decoder.
// Pure.

export const signatureBytes = 64

const signatures = {
  JPEG: /^\xff\xd8\xff/,
  PNG: /^\x89PNG\r\n/,
  GIF: /^GIF8[79]a/,
  WebP: /^RIFF.{4}WEBP/s,
  TIFF: /^(II\*\0|MM\0\*)/,
  AVIF: /^.{4}ftyp(.{4})*?avi[fs]/s,
  HEIC: /^.{4}ftyp(hei[cxms]|hev[cx]|m[is]f1)/s,
}

export type PictureFormat = keyof typeof signatures

export const pictureFormats = Object.keys(signatures) as PictureFormat[]

export function formatOf(beginning: Uint8Array): PictureFormat | undefined {
  const text = String.fromCharCode(...beginning.subarray(0, signatureBytes))
  return pictureFormats.find((format) => signatures[format].test(text))
}
