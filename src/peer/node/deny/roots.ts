// What a content path begins with, in the forms in which the rules of a denylist can name it. Pure.
import { base32 } from 'multiformats/bases/base32'
import { base58btc } from 'multiformats/bases/base58'
import { CID } from 'multiformats/cid'
import * as Digest from 'multiformats/hashes/digest'
import { textOf } from '../../../base/bytes.ts'
import { keyOfBlock } from '../../../core/block.ts'
import { keyMultihashOf, libp2pKeyCodec } from '../../../core/peer-id.ts'

const dnsName = /^[a-z\d_-]+(\.[a-z\d_-]+)+$/

export interface PathRoot {
  /** The same for all spellings of a CID or name. */
  key: string
  /** What the two kinds of double hash begin with. Few lists need both, and they cost more than the lookup. */
  modern(): string
  legacy(): string
}

/** A path below a root, without slashes at its ends. */
export interface ContentPath {
  root: PathRoot
  path: string
}

/** The key of the rules that apply below every root. */
export const anyRoot = ''

export function rootOfCid(cid: CID): PathRoot {
  return {
    key: `ipfs ${keyOfBlock(cid)}`,
    modern: once(() => base58btc.baseEncode(cid.multihash.bytes)),
    legacy: once(() => base32.encode(cid.toV1().bytes)),
  }
}

/** Undefined if the text is neither a key in any of its forms nor a DNS name. */
export function rootOfName(text: string): PathRoot | undefined {
  const multihash = keyMultihashOf(text)
  if (multihash)
    return {
      key: `ipns ${textOf(multihash)}`,
      modern: once(() => base58btc.baseEncode(multihash)),
      legacy: once(() => CID.createV1(libp2pKeyCodec, Digest.decode(multihash)).toString()),
    }

  const name = text.toLowerCase().replace(/\.$/, '')
  return dnsName.test(name) ? { key: `dns ${name}`, modern: () => `/ipns/${name}`, legacy: () => name } : undefined
}

export function pathBelow({ root, path }: ContentPath, name: string): ContentPath {
  return { root, path: path === '' ? name : `${path}/${name}` }
}

function once(compute: () => string): () => string {
  let text: string | undefined
  return () => {
    text ??= compute()
    return text
  }
}
