// A REF is what people type to say which content they mean: a CID, `CID/a/b`, `/ipfs/CID/a/b` or `ipfs://CID/a/b`.
// Names are not resolved here, but in src/peer.

import { CID } from 'multiformats/cid'
import { CoreError } from './block.ts'
import { normalizeRef } from './input/pasted-ref.ts'
import { limits } from './limits.ts'

export interface Ref {
  root: CID
  /** Names below the root, in order; empty for the root itself. */
  path: string[]
  /**
   * True if the REF was resolved from a pin's label. The REF keeps referring to the same content, even after the pin is
   * removed.
   */
  isPinned?: true
}

/** A REF that begins like this means a name, even if a folder is called the same. No name begins like this. */
export const onlyNamePrefix = '/name/'

export function withoutNamePrefix(ref: string): string {
  return ref.startsWith(onlyNamePrefix) ? ref.slice(onlyNamePrefix.length) : ref
}

/** Throws REF_INVALID with a sentence that says what is wrong. */
export function parseRef(text: string): Ref {
  const bare = text.replace(/^ipfs:\/\//, '').replace(/^\/ipfs\//, '')
  const [root = '', ...rest] = bare.split('/')
  return { root: parseCid(root, text), path: pathOf(rest, text) }
}

/** Validates path segments and drops empty ones. `whole` is the typed REF, for error messages. Throws REF_INVALID. */
export function pathOf(names: string[], whole: string): string[] {
  const path = names.filter((name) => name !== '')
  if (path.some((name) => name === '.' || name === '..'))
    throw new CoreError('REF_INVALID', `'${whole}' has '.' or '..' in its path; write the path without them`)
  if (path.length > limits.pathDepthMax)
    throw new CoreError('REF_INVALID', `'${whole.slice(0, 60)}…' has more than ${limits.pathDepthMax} levels`)

  return path
}

/** Caches the last parsed CID, since the REFs of all files in a folder or website have the same root. */
let lastParsed: { text: string; cid: CID } | undefined

/** Throws REF_INVALID. */
function parseCid(text: string, whole = text): CID {
  if (lastParsed?.text === text) return lastParsed.cid

  try {
    // Check the length first, because decoding takes quadratic time.
    if (text.length > limits.cidCharactersMax) throw new Error('too long')
    lastParsed = { text, cid: CID.parse(text) }
    return lastParsed.cid
  } catch {
    const shown = whole.length > 80 ? `${whole.slice(0, 80)}…` : whole
    throw new CoreError('REF_INVALID', `'${shown}' is not a CID; one looks like bafybei… or Qm…`)
  }
}

/** The REF as people would type it again. */
export function formatRef({ root, path }: Ref): string {
  return [root.toString(), ...path].join('/')
}

/** The default file name for a download: the last path segment of a REF or name. */
export function lastName(ref: string): string {
  const segments = normalizeRef(ref).split('/')
  return segments.findLast((segment) => segment !== '') ?? ref
}
