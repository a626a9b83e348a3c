// Content of files: where a browser loads it from, and what can be shown of it. It comes from the gateway, which is another site to the
// browser: whatever is in a file, it never is a part of this page. Text is the exception; it is fetched, and shown as text.
import { askBytes } from './peer.js'

const kinds = {
  image: 'jpg jpeg png gif webp avif bmp ico svg',
  video: 'mp4 m4v webm mov ogv mkv',
  sound: 'mp3 m4a aac ogg oga opus wav flac',
  text: 'txt md csv tsv log json xml yaml yml toml ini conf js mjs ts css html htm py rb go rs c h cpp java sh sql tex srt vtt',
}

/** `image`, `video`, `sound`, `text` or `file`, by the name alone. */
export function kindOf(name) {
  const ending = /\.([^.]+)$/.exec(name)?.[1].toLowerCase()
  return Object.keys(kinds).find((kind) => kinds[kind].split(' ').includes(ending)) ?? 'file'
}

/** `gateway` as `useGateway` gives it. `path` are names below the CID, and `name` what it is saved as. */
export function addressOf({ gateway, key }, { cid, path = [], name }, { download = false, format } = {}) {
  if (!gateway || !cid) return undefined
  // A gateway decodes this name twice.
  const filename = encodeURIComponent(name)
  const query = new URLSearchParams({
    filename,
    ...(key && { key }),
    ...(download && { download }),
    ...(format && { format }),
  })
  return `${gateway}/ipfs/${[cid, ...path.map(encodeURIComponent)].join('/')}?${query}`
}

/** The beginning of a file as text; `isCut` if there is more. */
export async function textOf(cid, { most = 200_000, signal } = {}) {
  const bytes = await askBytes('cat', { ref: cid, length: most + 1 }, { signal })
  return { text: decoded(bytes.subarray(0, most)), isCut: bytes.byteLength > most }
}

/** Old files, and those of Windows, are often not UTF-8. */
function decoded(bytes) {
  const [first, second] = bytes
  const wide =
    first === 0xff && second === 0xfe ? 'utf-16le' : first === 0xfe && second === 0xff ? 'utf-16be' : undefined
  if (wide) return new TextDecoder(wide).decode(bytes)
  try {
    // The end may be inside a character.
    return new TextDecoder('utf-8', { fatal: true }).decode(bytes, { stream: true })
  } catch {
    return new TextDecoder('windows-1252').decode(bytes)
  }
}
