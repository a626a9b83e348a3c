// The size that a stream of bytes is going to have, if its source has said so. It is only a hint, by which a full disk
// evicts nothing for content that cannot fit.

/** For a body that is sent in chunks, and so has no Content-Length. Finder uses the same header. */
export const announcedSizeHeader = 'x-expected-entity-length'

const sizes = new WeakMap<object, number>()

export function withAnnouncedSize<T extends AsyncIterable<Uint8Array>>(stream: T, sizeBytes: number | undefined): T {
  if (sizeBytes) sizes.set(stream, sizeBytes)
  return stream
}

export const announcedSizeOf = (stream: AsyncIterable<Uint8Array>): number | undefined => sizes.get(stream)

export function announcedSizeIn(headers: Record<string, string | string[] | undefined>): number | undefined {
  return Number(headers['content-length'] ?? headers[announcedSizeHeader]) || undefined
}

/** Tells a block writer how much is coming, if that is known. */
export function expectBytes(
  writer: { expect?(leftBytes: (writtenBytes: number) => number): void },
  sizeBytes: number | undefined,
): void {
  if (sizeBytes) writer.expect?.((writtenBytes) => sizeBytes - writtenBytes)
}
