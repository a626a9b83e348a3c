// The messages of Bitswap 1.2, to and from bytes. https://specs.ipfs.tech/bitswap-protocol/
import { CID } from 'multiformats/cid'
import { create as createDigest } from 'multiformats/hashes/digest'
import { readVarint, varintBytes } from '../../base/frames.ts'
import { bytesField, fields, varintField } from '../../base/protobuf.ts'
import { digestOf } from '../../core/block.ts'
import { ExchangeError } from './errors.ts'
import { exchangeLimits } from './limits.ts'

export const bitswapProtocol = '/ipfs/bitswap/1.2.0'

// The field numbers of the protobuf messages. `wantType` is 0 for a block and 1 for its presence. The `type` of a
// presence is 0 if the peer has the block, and 1 if not.
const messageField = { wantlist: 1, payload: 3, presences: 4 } as const
const wantlistField = { entries: 1, full: 2 } as const
const entryField = { block: 1, priority: 2, cancel: 3, wantType: 4, sendDontHave: 5 } as const
const payloadField = { prefix: 1, data: 2 } as const
const presenceField = { cid: 1, type: 2 } as const

export interface WantEntry {
  cid: CID
  cancel: boolean
  type: 'block' | 'have'
  sendDontHave: boolean
}

/** One item of a message. A block's CID is computed from its bytes, so it is valid, but may not have been requested. */
export type MessageItem = { want: WantEntry } | { block: { cid: CID; bytes: Uint8Array } } | { presence: Presence }

export interface Presence {
  cid: CID
  have: boolean
}

/** An encoded want, block or presence for an outgoing message, with its size on the wire. */
export interface Part {
  pieces: Uint8Array[]
  sizeBytes: number
  /** Set for a want, which belongs in the message's single want-list. */
  isWant?: true
}

export function wantPart({ cid, cancel, type, sendDontHave }: WantEntry): Part {
  const entry = [...bytesField(entryField.block, cid.bytes), ...varintField(entryField.priority, 1)]
  if (cancel) entry.push(...varintField(entryField.cancel, 1))
  if (type === 'have') entry.push(...varintField(entryField.wantType, 1))
  if (sendDontHave) entry.push(...varintField(entryField.sendDontHave, 1))

  return { ...part(bytesField(wantlistField.entries, ...entry)), isWant: true }
}

export function blockPart(cid: CID, bytes: Uint8Array): Part {
  const { version, code, multihash } = cid
  const prefix = Buffer.concat([version, code, multihash.code, multihash.digest.byteLength].map(varintBytes))
  const payload = [...bytesField(payloadField.prefix, prefix), ...bytesField(payloadField.data, bytes)]
  return part(bytesField(messageField.payload, ...payload))
}

export function presencePart(cid: CID, have: boolean): Part {
  const type = have ? 0 : 1
  const presence = [...bytesField(presenceField.cid, cid.bytes), ...varintField(presenceField.type, type)]
  return part(bytesField(messageField.presences, ...presence))
}

/**
 * Combines parts into one length-prefixed message. All wants share one want-list: the format says that several would be
 * merged, but some implementations keep only the last.
 */
export function messageOf(parts: Part[]): Uint8Array[] {
  const wants = parts.filter(({ isWant }) => isWant).flatMap(({ pieces }) => pieces)
  const others = parts.filter(({ isWant }) => !isWant).flatMap(({ pieces }) => pieces)

  const wantlist = wants.length > 0 ? bytesField(messageField.wantlist, Buffer.concat(wants)) : []
  const body = [...wantlist, ...others]
  return [varintBytes(part(body).sizeBytes), ...body]
}

function part(pieces: Uint8Array[]): Part {
  return { pieces, sizeBytes: pieces.reduce((sum, piece) => sum + piece.byteLength, 0) }
}

/**
 * Decodes a message lazily, so that a long one takes no more memory than on the wire. Skips blocks with an unknown hash
 * function, and a few items that cannot be read. Throws PEER_BROKEN if the message is malformed.
 */
export function* readMessage(message: Uint8Array): Generator<MessageItem> {
  const read = skippingReader()

  try {
    for (const { number, bytes } of fields(message)) {
      if (number === messageField.wantlist) {
        yield* wantsIn(bytes, read)
      } else if (number === messageField.payload) {
        const block = read(blockIn, bytes)
        if (block) yield { block }
      } else if (number === messageField.presences) {
        const presence = read(presenceIn, bytes)
        if (presence) yield { presence }
      }
    }
  } catch (error) {
    throw unreadable(error)
  }
}

type ItemReader = <Item>(decode: (bytes: Uint8Array) => Item, bytes: Uint8Array) => Item | undefined

/** Returns undefined for an item that cannot be decoded. Failures are slow, so too many of them end the message. */
function skippingReader(): ItemReader {
  let failureCount = 0

  return (decode, bytes) => {
    try {
      return decode(bytes)
    } catch (error) {
      failureCount++
      if (failureCount > exchangeLimits.bitswapUnreadableMax) throw error
      return undefined
    }
  }
}

/** Whether the message's wants replace all earlier ones. Throws like `readMessage`. */
export function isFull(message: Uint8Array): boolean {
  let full = false
  try {
    for (const { number, bytes } of fields(message)) {
      if (number !== messageField.wantlist) continue
      for (const field of fields(bytes)) {
        if (field.number === wantlistField.full) full = field.value === 1
      }
    }
  } catch (error) {
    throw unreadable(error)
  }
  return full
}

function unreadable(cause: unknown): unknown {
  if (cause instanceof ExchangeError) return cause
  return new ExchangeError('PEER_BROKEN', 'the peer sent a Bitswap message that cannot be read', { cause })
}

function* wantsIn(wantlist: Uint8Array, read: ItemReader): Generator<MessageItem> {
  for (const { number, bytes: entry } of fields(wantlist)) {
    if (number !== wantlistField.entries) continue

    const want = read(wantIn, entry)
    if (want) yield { want }
  }
}

function wantIn(entry: Uint8Array): WantEntry | undefined {
  let cid: CID | undefined
  const want: Omit<WantEntry, 'cid'> = { cancel: false, type: 'block', sendDontHave: false }

  for (const field of fields(entry)) {
    if (field.number === entryField.block) cid = cidOf(field.bytes)
    else if (field.number === entryField.cancel) want.cancel = field.value === 1
    else if (field.number === entryField.wantType) want.type = field.value === 1 ? 'have' : 'block'
    else if (field.number === entryField.sendDontHave) want.sendDontHave = field.value === 1
  }

  return cid && { cid, ...want }
}

function blockIn(bytes: Uint8Array): { cid: CID; bytes: Uint8Array } | undefined {
  let prefix: Uint8Array | undefined
  let data: Uint8Array = new Uint8Array(0)
  for (const field of fields(bytes)) {
    if (field.number === payloadField.prefix) prefix = field.bytes
    else if (field.number === payloadField.data) data = field.bytes
  }
  if (!prefix) return undefined

  // The prefix is a CID without its digest: version, codec, hash function and digest length.
  const [version, codec = 0, hash = 0] = leadingVarints(prefix, 4)
  const digest = digestOf(hash, data)
  if (!digest || (version !== 0 && version !== 1)) return undefined

  // Copy the bytes, because a view would keep the whole message in memory.
  return { cid: CID.create(version, codec, createDigest(hash, digest)), bytes: data.slice() }
}

/** The first `count` varints, or fewer if the bytes end earlier. */
function leadingVarints(bytes: Uint8Array, count: number): number[] {
  const numbers: number[] = []
  let at = 0

  while (at < bytes.byteLength && numbers.length < count) {
    const { value, next } = readVarint(bytes, at)
    numbers.push(value)
    at = next
  }
  return numbers
}

function presenceIn(bytes: Uint8Array): Presence | undefined {
  let cid: CID | undefined
  let have = true
  for (const field of fields(bytes)) {
    if (field.number === presenceField.cid) cid = cidOf(field.bytes)
    else if (field.number === presenceField.type) have = field.value === 0
  }
  return cid && { cid, have }
}

/** Decodes a CID. Returns undefined if it is too long to be verifiable: keeping a want for it would waste memory. */
function cidOf(bytes: Uint8Array): CID | undefined {
  return bytes.byteLength <= exchangeLimits.cidBytesMax ? CID.decode(bytes.slice()) : undefined
}
